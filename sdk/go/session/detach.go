package session

import (
	"context"
	"unsafe"

	"golang.org/x/sys/unix"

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
		if slab.uses > 1 { // the slab itself is one use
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

func (g *Segment) detach() {
	size := uintptr(len(g.bytes))
	private, err := unix.MmapPtr(-1, 0, nil, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS)
	if err == nil {
		copy(unsafe.Slice((*byte)(private), size), g.bytes)
		at := unsafe.Pointer(unsafe.SliceData(g.bytes))
		_, err = unix.MremapPtr(private, size, at, size, unix.MREMAP_MAYMOVE|unix.MREMAP_FIXED)
	}
	if err != nil {
		_ = unix.Mprotect(g.bytes, unix.PROT_NONE) // a fault is better than another object's bytes
	}
}
