package store

// Tenants' shares of the store. A segment holds the blobs of one tenant, who pays its charge. So nothing is counted
// for a blob, and the tenant in a segment's name brings the counts through a crash of the daemon.

import (
	"slices"

	"yr/pkg/share"
	"yr/pkg/yr"
)

// Payer is the tenant for which memory is taken, and how strictly its share applies.
type Payer struct {
	Tenant yr.Tenant
	Need   Need
}

// Need says what memory is taken for.
type Need uint8

// The needs.
const (
	ToWrite  Need = iota // new data, which must fit into the share
	ToRead               // a copy, which may exceed the share by a quarter, so that a tenant at its share can still read
	ToKeep               // data that the cluster has already accepted, which is never refused for a share
	ToFinish             // the result of a call, which has run already and must not run again
)

// slabsPerShare keeps one session from leasing its tenant's whole share ahead of need.
const slabsPerShare = 8

// Shares returns Options.Shares.
func (s *Store) Shares() *share.Shares { return s.opt.Shares }

// Meter counts the shared memory of each tenant. It is nil without Options.Shares.
func (s *Store) Meter() *share.Meter { return s.meter }

// Room returns how many more bytes a payer may take. It is negative for a payer that has too many.
func (s *Store) Room(p Payer) int64 {
	used, limit := s.meter.Use(p.Tenant)
	switch p.Need {
	case ToRead:
		limit += limit / 4
	case ToKeep:
		limit = share.Unlimited
	case ToWrite, ToFinish:
	}
	return limit - used
}

// Lacks returns how many bytes a payer must free before it may take a segment for size bytes.
func (s *Store) Lacks(p Payer, size uint64) uint64 {
	return uint64(max(0, int64(roundUp(max(size, MinSlab), 64*kib))-s.Room(p))) //nolint:gosec // sizes are below 2^47
}

// affordable returns those of the descending sizes that a payer may take, or an error if not even the last one fits.
func (s *Store) affordable(p Payer, sizes []uint64) ([]uint64, error) {
	_, limit := s.meter.Use(p.Tenant)
	if limit == share.Unlimited {
		return sizes, nil
	}
	least, room := sizes[len(sizes)-1], uint64(max(0, s.Room(p)))
	if least > room {
		if err := s.meter.Admit(p.Tenant, int64(least)); err != nil { //nolint:gosec // below 2^47
			s.giveUpSlabsOf(p.Tenant)
			return nil, yr.Wrap("take shared memory", yr.StoreFull, err)
		}
	}
	most := max(least, min(room, max(class(least), uint64(limit/slabsPerShare)))) //nolint:gosec // not negative
	return slices.DeleteFunc(sizes, func(size uint64) bool { return size > most }), nil
}

// giveUpSlabsOf is giveUpSlabs for one tenant.
func (s *Store) giveUpSlabsOf(tenant yr.Tenant) {
	for _, g := range slices.Clone(s.slabs) {
		if g.tenant == tenant && g.isSparse() {
			s.giveUp(g)
		}
	}
}

// FragmentedFor is Fragmented for the segments of one tenant.
func (s *Store) FragmentedFor(tenant yr.Tenant) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	billed, live := s.segmentsOf(tenant)
	return !s.opt.Private && less(billed, live) > billed/4
}

// segmentsOf returns what a tenant pays for its segments, and the bytes of their blobs.
func (s *Store) segmentsOf(tenant yr.Tenant) (billed, live uint64) {
	for _, g := range s.segments {
		if g.tenant == tenant {
			billed, live = billed+g.billed, live+g.live
		}
	}
	return billed, live
}

// owed is what a segment costs its tenant. Tables hold the keys of all tenants, so their owner counts them.
func (g *segment) owed() uint64 {
	if inUse := g.lessee != nil || g.adopted || g.live > 0; !inUse || g.purpose != "" {
		return 0
	}
	return g.charge
}

// bill updates the meter after a segment's state or charge has changed.
func (s *Store) bill(g *segment) {
	if owed := g.owed(); owed != g.billed {
		s.meter.Add(g.tenant, int64(owed)-int64(g.billed)) //nolint:gosec // below 2^47
		g.billed = owed
	}
}

// Assign gives an object its tenant, unless it has one.
func (t *Names[W]) Assign(n *Name[W], tenant yr.Tenant) {
	if n.Tenant == "" {
		t.countOnDisk(n, -1)
		n.Tenant = tenant
		t.countOnDisk(n, 1)
	}
}

func (t *Names[W]) countOnDisk(n *Name[W], sign int64) {
	if n.Value.OnDisk() {
		t.Spilled.Add(n.Tenant, sign*int64(n.Value.Source.Size)) //nolint:gosec // below 2^47
	}
}
