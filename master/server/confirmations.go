package server

// A node confirms a slot map that leaves it the only copy of a slot (see slots.MustConfirm). It gets its answer when the
// slot's fallback has been removed from the registry, so that no later leader returns the slot to an outdated copy.

import (
	"context"

	"yr/master/table"
	"yr/pkg/yr"
)

// round is a table.Round for whose end requests can wait.
type round struct {
	table.Round
	stored  chan struct{} // closed when the registry has its effect
	version uint64        // of the map with that effect; set before stored is closed
}

func newRound() *round { return &round{stored: make(chan struct{})} }

// confirmSlots returns when a node may act on a version of the map.
func (s *Server) confirmSlots(ctx context.Context, r *reign, node yr.Node, incarnation, version uint64) error {
	s.mu.Lock()
	open := r.round
	err := s.table.Confirm(&open.Round, node, incarnation, version)
	s.mu.Unlock()
	if err != nil {
		return err
	}
	if err := s.awaitRound(ctx, r, open); err != nil {
		return err
	}
	return open.MayAct(node, version)
}

// awaitRound has a map made at once, and returns when the registry has the effect of a round.
func (s *Server) awaitRound(ctx context.Context, r *reign, open *round) error {
	r.replanSlots(true)
	select {
	case <-open.stored:
		return nil
	case <-r.life.Done():
		return s.redirect()
	case <-ctx.Done():
		return ctx.Err()
	}
}
