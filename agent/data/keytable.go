package data

import (
	"yr/agent/values"
	"yr/pkg/yr"
	"yr/store/binding"
)

// Frees memory for the table of keys. The table does this itself because most writes come from other nodes.

// checkBytes is how much is written between two checks of the table's size, and the least that a failed write frees.
const checkBytes = 1 << 20

// recordBytes is about what a record needs besides its key and value.
const recordBytes = 64

// evictRounds bounds the rounds of eviction after a write, because the remaining keys may not be evictable.
const evictRounds = 16

// evictingTable keeps evictable keys within two thirds of shared memory. The rest is for objects and streams, for the
// table's garbage, and for writes to replicas, which cannot wait. With a disk tier, values leave for it from one third on.
type evictingTable[W any] struct {
	*binding.Table
	d *System[W]

	written    int // bytes of evictable keys since the last check
	roundsLeft int
	full       bool
	scheduled  bool
}

// Put implements keys.Table.
//
// hot: every key that is written.
func (t *evictingTable[W]) Put(slot yr.Slot, key []byte, r *binding.Record) error {
	err := t.Table.Put(slot, key, r)
	if !yr.WriteMode(r.Mode).IsPinned() {
		t.written += len(key) + len(r.Value) + len(r.Extra) + recordBytes
	}
	t.full = t.full || err != nil
	if (t.full || t.written >= checkBytes) && !t.scheduled {
		t.scheduled = true
		t.d.after(0, t.evictForSpace) // eviction must not run inside a write
	}
	return err
}

func (t *evictingTable[W]) evictForSpace() {
	full, d := t.full, t.d
	if t.written > 0 {
		t.roundsLeft = evictRounds
	}
	t.written, t.full = 0, false
	tooLarge := t.shrink()
	t.scheduled = tooLarge && t.roundsLeft > 0
	if t.scheduled {
		t.roundsLeft--
		d.after(values.EvictInterval, t.evictForSpace)
	}
	if full {
		d.lockRouter()
		d.opt.Router.FreeMemory(checkBytes)
	}
}

// shrink runs one round of demotion or eviction, and reports whether the table needed it.
func (t *evictingTable[W]) shrink() bool {
	d := t.d
	live, third := t.Live(), d.opt.Store.Capacity()/3
	if live <= third {
		return false
	}
	d.lockRouter()
	switch {
	case live > 2*third:
		want := live - 2*third
		d.keyState.ShrinkTable(want - d.opt.Router.FreeExcess(want))
	case d.opt.Router.Spills():
		d.keyState.Demote(live - third)
	default:
		return false
	}
	d.makeRoomEarly()
	return true
}

// makeRoomEarly spills or evicts large values before a writer has to wait.
//
// hot: every write of large values.
func (d *System[W]) makeRoomEarly() {
	d.lockRouter()
	d.opt.Router.BalanceTiers()
	if !d.opt.Router.Spills() {
		want := d.opt.Store.Crowded()
		d.keyState.Evict(want - d.opt.Router.FreeExcess(want))
	}
}
