package keys

import (
	"slices"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

// A question whose home was lost is asked again. So that it does not take effect
// twice, homes remember what others asked for and they did, and tell their replicas.
// What the asker has heard the answer to is forgotten.

type once map[yr.Tag]*effects

// effects are what the questions of one node did.
type effects struct {
	settled uint64 // questions below it are not asked again
	done    []effect
	limit   int // of done, when what is settled is taken out
}

type effect struct {
	order uint64
	index uint32
	slot  yr.Slot
}

func (o once) of(tag yr.Tag) *effects {
	e := o[tag]
	if e == nil {
		e = &effects{}
		o[tag] = e
	}
	return e
}

// note remembers one.
//
// hot: every key that another node writes.
func (o once) note(tag yr.Tag, what effect) {
	e := o.of(tag)
	e.settled = min(e.settled, what.order) // a daemon that restarts with an earlier wall clock has lower numbers
	if e.done = append(e.done, what); len(e.done) <= e.limit {
		return
	}
	left := e.done[:0]
	for _, d := range e.done {
		if d.order >= e.settled {
			left = append(left, d)
		}
	}
	e.done, e.limit = left, 2*len(left)+64
}

// forget drops the effects on a slot whose records another node's copy replaces. The copy may lack some of them.
func (o once) forget(at yr.Slot) {
	for _, e := range o {
		e.done = slices.DeleteFunc(e.done, func(d effect) bool { return d.slot == at })
	}
}

// did reports whether a key of a question was done.
func (o once) did(a *asked, index uint32) bool {
	for _, d := range o.of(a.from.tag).done {
		if d.order == a.Order && d.index == index {
			return true
		}
	}
	return false
}

// tellEffects tells the replica of a slot what was done to its keys.
func (rp *replicator) tellEffects(s *slot, at yr.Slot) {
	for _, p := range rp.seats.known {
		e := rp.once[p.tag]
		if e == nil {
			continue
		}
		for _, d := range e.done {
			if d.slot == at && d.order >= e.settled {
				rp.copy(&s.replication, &wire.KeyItem{Code: copyDone, Index: uint32(at), Number: uint64(d.index), Asked: true, Tag: p.tag, Order: d.order})
			}
		}
	}
}
