package session

import (
	"context"

	"yr/pkg/yr"
)

// detachViews turns the segments that the program still reads into private copies at the same addresses, because the
// node reuses their memory when the session has ended. The session must not publish anything afterwards.
func (s *Session) detachViews() {
	s.arena.mu.Lock()
	defer s.arena.mu.Unlock()
	s.maps.mu.Lock()
	defer s.maps.mu.Unlock()
	for _, slab := range s.arena.slabs {
		if slab.uses > 1 && !slab.isCopy { // the slab itself is one use
			slab.detach()
		}
	}
	for _, g := range s.maps.mapped {
		if g.uses > 0 {
			g.detach()
		}
	}
}

// LookAtStream is Look for the elements of a stream, which a restarted daemon does not keep in place.
func (s *Session) LookAtStream(ctx context.Context, p yr.Place) (*Segment, error) {
	g, err := s.maps.acquire(ctx, p) // never a slab's own mapping, through which the session goes on writing
	if err == nil {
		g.hasElements.Store(true)
	}
	return g, err
}

// detachElements is detachViews for unacknowledged elements, when the daemon has died.
func (m *segments) detachElements() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for id, g := range m.mapped {
		if g.uses > 0 && g.hasElements.Load() {
			g.detach()
			delete(m.mapped, id)
		}
	}
}
