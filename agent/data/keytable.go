package data

import (
	"yr/agent/values"
	"yr/pkg/yr"
	"yr/store/binding"
)

// Frees memory for the table of keys. The table does this itself because most writes come from other nodes.

// checkBytes is how much is written between two checks of the table's size, and the least that a failed write frees.
const checkBytes = 1 << 20

// evictRounds bounds the rounds of eviction after a write, because the remaining keys may not be evictable.
const evictRounds = 16

// evictingTable keeps evictable keys within two thirds of shared memory. The rest is for objects and streams, for the
// table's garbage, and for writes to replicas, which cannot wait.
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
	if yr.WriteMode(r.Mode) != yr.MemoryOnly {
		t.written += len(key) + len(r.Value)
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
	t.written, t.full, t.scheduled = 0, false, false
	if live, limit := t.Stats().Live, d.opt.Store.Capacity()/3*2; live > limit {
		d.keyState.Evict(live - limit)
		if t.roundsLeft > 0 {
			t.roundsLeft, t.scheduled = t.roundsLeft-1, true
			d.after(values.EvictInterval, t.evictForSpace)
		}
	}
	if full {
		d.lockRouter()
		d.opt.Router.FreeMemory(checkBytes)
	}
}
