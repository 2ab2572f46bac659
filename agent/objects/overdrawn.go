package objects

// A writer that is faster than the disk refills every place that spilling frees, so it never returns a slab. The
// tables of keys can then grow only beyond the capacity, and soon not at all. So while the store is overdrawn, a writer
// learns of freed places only when they leave a slab empty, and is asked to return that slab before it writes on.

import (
	"time"

	"yr/pkg/yr"
)

// maxWithholding bounds how long writers wait for freed places if their slabs do not become empty.
const maxWithholding = 5 * time.Second

// withheld are the freed places that their lessees do not know of yet.
type withheld struct {
	places map[leasedSlab][]yr.Place
	since  time.Time
}

type leasedSlab struct {
	lessee  yr.ID
	segment uint32
}

// freeSpilled is freePlace for an object that has left memory.
func (t *Table) freeSpilled(p yr.Place) {
	if t.opt.KeysInMemory || !t.spill.Busy() || !t.opt.Store.Overdrawn() {
		t.freePlace(p)
		return
	}
	t.places.remove(p)
	lessee, leased := t.opt.Store.Free(p)
	if !leased {
		return
	}
	w := &t.withheld
	if len(w.places) == 0 {
		w.places, w.since = map[leasedSlab][]yr.Place{}, t.loop.Now()
		t.loop.Wake()
	}
	slab := leasedSlab{lessee, p.Segment}
	w.places[slab] = append(w.places[slab], p)
}

// releaseWithheld sends the places that are due, and reports whether others are still withheld.
func (t *Table) releaseWithheld() (waiting bool) {
	w := &t.withheld
	if len(w.places) == 0 {
		return false
	}
	isSpilling := t.spill.Busy() || t.spill.Leaving() > 0
	allAreDue := !isSpilling || !t.opt.Store.Overdrawn() || t.loop.Since(w.since) >= maxWithholding
	var told []*Client
	for slab, places := range w.places {
		if !allAreDue && !t.opt.Store.IsEmpty(slab.segment) {
			continue
		}
		delete(w.places, slab)
		if c := t.queueFreed(slab.lessee, places...); c != nil {
			c.QueueFreed()
			told = append(told, c)
		}
	}
	if len(told) > 0 {
		t.ReclaimSlabs()
	}
	for _, c := range told {
		c.repeatLease() // after RECLAIM, or the writer would refill the empty slab
	}
	return len(w.places) > 0
}
