package store

import (
	"crypto/rand"
	"encoding/binary"
	"slices"

	"yr/pkg/yr"
)

// With Options.RandomNames, the number and the generation of a segment are 64 random bits. So only a session that was
// sent a blob's location can map its segment, or name a place in it. A mapping cannot be taken back, and a free segment
// keeps its bytes, so a segment serves one tenant for its whole life.
//
// Options.Private separates the sessions of one tenant too. A segment is then never reused, and holds either the blobs
// of one session or a single blob that the daemon wrote.

// privateSlabShare limits a slab for small blobs to that fraction of a private store, whose slabs cannot shrink.
const privateSlabShare = 32

// MakePrivate turns Options.Private on. Segments that are in use keep their contents, so the store needs
// Options.RandomNames from its start.
func (s *Store) MakePrivate() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.opt.Private = true
	for len(s.free) > 0 {
		s.doom(s.unfree(0))
	}
}

// NoteReader is called before a session that is bound to a tenant maps a segment. An administrator may have passed it
// an object of another tenant, and it must not see what comes later.
func (s *Store) NoteReader(tenant yr.Tenant, number, generation uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if g := s.segments[number]; g != nil && g.generation == generation && g.tenant != tenant {
		s.retire(g)
	}
}

// RetireTenant keeps the next tenant of a name from getting the segments of a removed one.
func (s *Store) RetireTenant(tenant yr.Tenant) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, g := range s.segments {
		if g.tenant == tenant {
			s.retire(g)
		}
	}
}

func (s *Store) retire(g *segment) {
	g.retired = true
	if i := slices.Index(s.free, g); i >= 0 {
		s.doom(s.unfree(i))
	}
}

// Wastes reports whether a blob that the daemon writes would leave most of its segment empty.
func (s *Store) Wastes(size uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.opt.Private && size < 32*kib
}

// nextName returns the number and the generation of a new segment.
func (s *Store) nextName() (number, generation uint32) {
	number, generation = s.last+1, s.epoch
	if s.opt.Private || s.opt.RandomNames {
		var b [8]byte
		_, _ = rand.Read(b[:]) // never fails
		number, generation = binary.LittleEndian.Uint32(b[:]), max(1, binary.LittleEndian.Uint32(b[4:]))
	}
	for number == 0 || s.segments[number] != nil {
		number++ // numbers wrap around after 2^32 leases
	}
	return number, generation
}
