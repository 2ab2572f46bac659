package store

// Pages that the daemon keeps for tables of its own, to find them again after a
// crash: the parent has their descriptors like those of all segments. No session
// ever maps them, before or after: they are made new, and destroyed when freed.

import (
	"slices"

	"yr/pkg/yr"
)

// Pages are a segment of the daemon's own, mapped for writing. They count against
// the capacity in full.
type Pages struct {
	// Bytes are zero when they are new. Touching them after Free is a fault.
	Bytes []byte

	s *Store
	g *segment
}

// Pages makes a segment of at least size bytes for a purpose, a short word by
// which Inherited finds it. The error has code StoreFull when there is no room.
func (s *Store) Pages(purpose string, size uint64) (*Pages, error) {
	return s.EssentialPages(purpose, size, 0)
}

// EssentialPages is like Pages, but may take the store up to excess bytes beyond its capacity. It serves records that
// cannot wait for room, because they describe bytes that a store has already accepted.
func (s *Store) EssentialPages(purpose string, size, excess uint64) (*Pages, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	op := "make pages for " + purpose
	if s.closed {
		return nil, yr.E(op, yr.Finalized, "the store is closed")
	}
	size = class(size)
	if !s.makeRoom(size) {
		signal(s.short)
		if excess == 0 || s.used()+size > s.limit()+excess {
			return nil, s.full(op+", "+bytes(size), size)
		}
		for len(s.free) > 0 { // slabs that writers have returned must not use up the excess
			s.doom(s.unfree(0))
		}
		s.excess = max(s.excess, excess)
	}
	g, err := s.create("", size, purpose)
	if err != nil {
		return nil, err
	}
	return s.pages(g)
}

// Inherited returns the pages that an earlier daemon made for this purpose, in no
// order that matters. What nobody asks for goes at EndRecovery.
func (s *Store) Inherited(purpose string) ([]*Pages, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var found []*Pages
	for _, g := range s.segments {
		if !g.adopted || g.purpose != purpose {
			continue
		}
		g.adopted = false
		p, err := s.pages(g)
		if err != nil {
			return nil, err
		}
		found = append(found, p)
	}
	slices.SortFunc(found, func(a, b *Pages) int { return int(a.g.number) - int(b.g.number) })
	return found, nil
}

// pages leases g to the daemon, mapped.
func (s *Store) pages(g *segment) (*Pages, error) {
	s.let(g, s.own)
	s.tables += g.size
	s.warn()
	p := &Pages{s: s, g: g}
	if err := g.mapWritable(); err != nil {
		s.discard(g)
		return nil, yr.Wrap("map "+g.name(), yr.Internal, err)
	}
	p.Bytes = g.mapped
	return p, nil
}

// Free gives the pages back. Repeating it does nothing.
func (p *Pages) Free() {
	p.Bytes = nil
	if p.g == nil {
		return
	}
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	if !p.s.closed {
		p.s.discard(p.g)
	}
	p.g = nil
}

func (s *Store) discard(g *segment) {
	delete(s.own.segments, g)
	g.writer = nil
	s.tables -= g.size
	s.unlet(g) // settles it: pages with a purpose are destroyed
}
