package store

// What the store needs as the upper tier of a cache.

import (
	"io"
	"math/bits"

	"yr/pkg/yr"
)

// maxReadExcess bounds how far ReserveForRead takes a large store beyond its capacity.
const maxReadExcess = 256 * mib

// cacheSlab is the largest slab of a cache, about a sixteenth of it. Larger ones would let the first writer lease the
// memory that is needed for reading from disk.
func (s *Store) cacheSlab() uint64 {
	return min(uint64(1)<<(bits.Len64(max(s.opt.Capacity/16, MinSlab))-1), MaxSlab)
}

// Occupied returns the bytes of blobs and tables.
func (s *Store) Occupied() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.live + s.tables
}

// Overdrawn reports whether more than the capacity is in use.
func (s *Store) Overdrawn() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.used() > s.limit()
}

// IsEmpty reports whether a segment has no live blob.
func (s *Store) IsEmpty(segment uint32) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	g := s.segments[segment]
	return g == nil || g.live == 0
}

// ReserveForRead is Reserve for a copy that can be dropped after it was read. If the machine has the memory, it may
// exceed the capacity by a quarter, up to maxReadExcess, so that a store from which nothing can leave still serves reads.
func (s *Store) ReserveForRead(payer Payer, size uint64) (*Reservation, error) {
	return s.reserve(payer, size, func(payer Payer, size uint64) (*segment, uint64, error) {
		if g, offset, err := s.gap(payer, size); g != nil || err != nil {
			return g, offset, err
		}
		span, excess := roundUp(max(size, MinSlab), 64*kib), min(s.opt.Capacity/4, maxReadExcess)
		if s.used()+span > s.limit()+excess {
			return nil, 0, nil
		}
		if free, known := s.opt.Headroom(); known && free < span {
			return nil, 0, nil
		}
		for len(s.free) > 0 {
			s.doom(s.unfree(0))
		}
		g, err := s.create(payer.Tenant, span, "")
		if err != nil {
			return nil, 0, err
		}
		s.excess = max(s.excess, excess)
		g.foreign = true // no writer may lease it afterwards
		s.let(g, s.own)
		s.shareWithSmallBlobs(g, size)
		return g, 0, nil
	})
}

// shareWithSmallBlobs makes a new segment of the daemon a slab, if its first blob is small.
func (s *Store) shareWithSmallBlobs(g *segment, first uint64) {
	g.loose = g.size
	if first < ownFrom && !s.opt.Private {
		s.slabs = append(s.slabs, g)
	}
}

// Reader reads a blob, which the caller keeps live meanwhile.
func (s *Store) Reader(p yr.Place) (*io.SectionReader, error) {
	g, err := s.readable(p)
	if err != nil {
		return nil, err
	}
	return io.NewSectionReader(g.file, int64(p.Offset), int64(p.Length)), nil //nolint:gosec // below 2^63
}
