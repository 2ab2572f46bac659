package autoscale

// A machine that runs only a few workers of services and actors is drained once a cheaper place is ready for them:
// a permanent node, a smaller machine, or an equal one that is in use anyway.

import (
	"cmp"
	"slices"
	"time"

	"yr/pkg/yr"
	"yr/scheduler"
)

// inUseWithin is how recently work must have used a machine that takes the workers of an equal one.
const inUseWithin = 5 * time.Second

// consolidate returns the nodes to drain. It may add a smaller node instead, and a later decision then drains.
func (p *packing) consolidate() []yr.Node {
	var sources []*bin
	for _, b := range p.bins {
		if b.state == Draining && b.uses == 0 {
			p.relocate(b, false) // its workers are on their way
		} else if b.isUnderused() {
			sources = append(sources, b)
		}
	}
	slices.SortStableFunc(sources, func(a, b *bin) int {
		return cmp.Or(b.pool.compare(a.pool), cmp.Compare(b.cpu, a.cpu), cmp.Compare(a.ID, b.ID))
	})
	var removed []yr.Node
	for _, b := range sources {
		if b.uses == 0 && b.pool.active > b.pool.Min && p.storage.allows(b) && p.relocate(b, true) {
			removed = append(removed, p.remove(func(other *bin) bool { return other == b })...)
		}
	}
	return removed
}

func (p *pool) compare(other *pool) int {
	return slices.Compare(sizeOf(p.Resources), sizeOf(other.Resources))
}

// isUnderused reports whether, for the idle time, only movable workers have run, which take at most half of the node.
func (b *bin) isUnderused() bool {
	if b.pool == nil || b.pool.KeepsWorkers || b.state != Ready || len(b.held.Movable) == 0 || b.held.MovableFor < b.pool.IdleTime {
		return false
	}
	need := yr.Resources{}
	for _, d := range b.held.Movable {
		for range d.Count {
			need.Add(d.Need())
		}
	}
	size := b.pool.Resources
	return accelerators(need) == 0 && 2*need[yr.CPU] <= size[yr.CPU] && 2*need[yr.Memory] <= size[yr.Memory]
}

// costsLessThan reports whether moving workers here from another node saves anything.
func (b *bin) costsLessThan(from *bin) bool {
	switch {
	case b == from || b.state == Draining:
		return false
	case b.pool == nil || b.pool.compare(from.pool) < 0:
		return true
	}
	return b.pool.compare(from.pool) == 0 && b.state == Ready && b.idleFor < inUseWithin
}

// relocate reserves room for all movable workers of a node, or for none. It reports whether all that room is ready.
func (p *packing) relocate(from *bin, mayGrow bool) (ready bool) {
	trial, before := groupTrial{packing: p, taken: map[*bin][]scheduler.Plan{}}, len(p.bins)
	for _, i := range largestFirst(from.held.Movable) {
		d := &from.held.Movable[i]
		worker := p.newPart(d.Shape.Bundles[0])
		smaller := slices.DeleteFunc(worker.pools, func(other *pool) bool { return other.compare(from.pool) >= 0 })
		for range d.Count {
			at := slices.IndexFunc(p.bins, func(b *bin) bool { return b.costsLessThan(from) && b.holds(worker) })
			if at < 0 && mayGrow && len(p.bins) == before && p.grow(smaller...) != nil {
				at = before
			}
			if at < 0 {
				trial.giveBack()
				p.truncate(before)
				return false
			}
			trial.take(p.bins[at], worker.fit(p.bins[at].Node)...)
		}
	}
	ready = true
	for b := range trial.taken {
		b.use(1)
		ready = ready && b.state == Ready
	}
	return ready
}
