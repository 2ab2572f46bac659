package server

// A node confirms a slot map that leaves it the only copy of a slot (see slots.MustConfirm). It gets its answer when the
// slot's fallback has been removed from the registry, so that no later leader returns the slot to an outdated copy.

import (
	"context"

	"yr/master/slots"
	"yr/pkg/yr"
)

// confirmations are stored together, with one write. A nil pointer stands for none.
type confirmations struct {
	versions map[yr.Node]uint64 // of the newest map that each node has confirmed
	stored   chan struct{}      // closed when the registry has their effect
	latest   *yr.SlotMap        // when they took effect; it may be read once stored is closed
}

func (c *confirmations) apply(fallbacks *slots.Fallbacks, latest *yr.SlotMap) {
	if c == nil {
		return
	}
	c.latest = latest
	for node, version := range c.versions {
		fallbacks.Confirm(latest, node, version)
	}
}

func (c *confirmations) acknowledge() {
	if c != nil {
		close(c.stored)
	}
}

// confirmSlots returns when a node may act on a version of the map.
func (s *Server) confirmSlots(ctx context.Context, r *reign, node yr.Node, incarnation, version uint64) error {
	batch, err := s.addConfirmation(r, node, incarnation, version)
	if err != nil {
		return err
	}
	r.replanSlots(true)
	select {
	case <-batch.stored:
		if batch.latest != nil && slots.HadOutageAfter(batch.latest, node, version) {
			return yr.E("confirm the slot map", yr.Communication, "node %s has been unreachable since that map", node)
		}
		return nil
	case <-r.life.Done():
		return s.redirect()
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *Server) addConfirmation(r *reign, node yr.Node, incarnation, version uint64) (*confirmations, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.table.Alive(node, incarnation) {
		return nil, yr.E("confirm the slot map", yr.Communication, "node %s was declared unreachable or dead", node)
	}
	if r.confirmations == nil {
		r.confirmations = &confirmations{versions: make(map[yr.Node]uint64), stored: make(chan struct{})}
	}
	r.confirmations.versions[node] = max(r.confirmations.versions[node], version)
	return r.confirmations, nil
}
