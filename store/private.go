package store

import (
	"crypto/rand"
	"encoding/binary"
)

// With Options.Private, only a session that was sent a blob's location can map its segment. The number and the generation of a segment are
// then 64 random bits. A segment is never reused, and holds either the blobs of one session or a single blob that the daemon wrote.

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
