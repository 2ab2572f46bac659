package server

// Requests that change the groups of replicated keys in the slot map.

import (
	"context"

	"yr/master"
	"yr/master/internal/codec"
	"yr/master/masterpb"
	"yr/pkg/skew"
	"yr/pkg/yr"
)

// groupsRelease is the first release that knows replicated keys.
const groupsRelease = "0.5"

// changeGroups returns the version of a stored map that has the change.
func (s *Server) changeGroups(ctx context.Context, r *reign, p *masterpb.KeyGroupChange) (uint64, error) {
	change, err := codec.KeyGroupChange(p)
	if err != nil {
		return 0, err
	}
	s.mu.Lock()
	open := r.round
	open.ChangeGroups(change)
	s.mu.Unlock()
	r.replanSlots(true)
	select {
	case <-open.stored:
		return open.version, nil
	case <-r.life.Done():
		return 0, s.redirect()
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

// checkKnowsGroups refuses a node that would take lost replicated keys for missing, and as a leader drop their groups.
func (r *reign) checkKnowsGroups(joining master.Machine) error {
	if !r.hasGroups.Load() || skew.Compare(joining.Version, groupsRelease) >= 0 {
		return nil
	}
	return yr.E("join", yr.VersionMismatch, "the cluster has REPLICATED keys, and node %s runs an older yr; "+
		"upgrade that node to %s or later", joining.ID, groupsRelease)
}
