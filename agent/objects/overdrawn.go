package objects

// A writer that is faster than the disk refills every place that spilling frees, so it never returns a slab. The
// tables of keys can then grow only beyond the capacity, and soon not at all. So while the store is overdrawn, writers
// learn of freed places in large batches, which leave whole slabs empty.

import (
	"time"

	"yr/pkg/yr"
)

// maxWithholding bounds how long a writer waits for one batch.
const maxWithholding = time.Second

// withheld are the freed places that their lessees do not know of yet.
type withheld struct {
	places map[yr.ID][]yr.Place // by lessee
	bytes  uint64
	since  time.Time
}

// freeSpilled is freePlace for an object that has left memory.
func (t *Table) freeSpilled(p yr.Place) {
	if t.opt.KeysInMemory || !t.spill.Busy() || !t.opt.Store.Overdrawn() {
		t.freePlace(p)
		return
	}
	t.places.remove(p)
	if t.postponeFree(p) {
		return
	}
	lessee, leased := t.opt.Store.Free(p)
	if !leased {
		return
	}
	w := &t.withheld
	if w.places == nil {
		w.places, w.since = map[yr.ID][]yr.Place{}, t.loop.Now()
		t.loop.Wake()
	}
	w.places[lessee] = append(w.places[lessee], p)
	w.bytes += p.Length
}

// releaseWithheld sends the batch if it is due, and reports whether one is still waiting.
func (t *Table) releaseWithheld() (waiting bool) {
	w := t.withheld
	if w.places == nil {
		return false
	}
	if isGrowing := t.spill.Leaving() > 0; isGrowing && w.bytes < t.Capacity()/3 && t.loop.Since(w.since) < maxWithholding {
		return true
	}
	t.withheld = withheld{}
	for lessee, places := range w.places {
		for _, p := range places {
			t.SendFreed(lessee, p)
		}
	}
	t.ReclaimSlabs()
	return false
}
