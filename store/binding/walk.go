package binding

// Ways over many keys: a slot's in the order of their hashes, and all of them round
// and round to find out which nobody reads.

import "yr/pkg/yr"

// Range calls f with keys of a slot, starting at cursor (0 at first), until it was
// called limit times or a few more. It returns the cursor to go on from, and whether
// there is more. Between calls the table may change: a key that is there all the time
// is met exactly once. f must not change the table.
func (t *Table) Range(slot yr.Slot, cursor uint64, limit int, f func(key []byte, r Record)) (next uint64, more bool) {
	return t.each(slot, cursor, limit, func(b record) {
		var r Record
		b.read(&r)
		f(b.key(), r)
	})
}

// each is Range for records. The cursor is a hash: what lies below it was met.
func (t *Table) each(slot yr.Slot, cursor uint64, limit int, f func(b record)) (next uint64, more bool) {
	x := &t.slots[slot]
	if x.keys == 0 {
		return 0, false
	}
	for i := x.home(cursor); i < len(x.entries); i++ {
		if limit <= 0 {
			return uint64(i) << x.shift, true //nolint:gosec // never negative
		}
		x.bucket(i, func(e uint64) {
			if e&tagMask >= cursor {
				f(t.record(e))
				limit--
			}
		})
	}
	return 0, false
}

// hand is where Cold goes on.
type hand struct {
	slot   yr.Slot
	cursor uint64
}

// Cold looks at some records, a few more than look, going on where the last call
// ended, and calls f with those that nobody has read since the last round. So what it
// finds was not among the recently used. f must not change the table.
func (t *Table) Cold(look int, f func(slot yr.Slot, key []byte, r Record)) {
	look = min(look, t.keys)
	for range t.slots {
		slot := t.hand.slot
		next, more := t.each(slot, t.hand.cursor, look, func(b record) {
			look--
			if b[offRead] != 0 {
				b[offRead] = 0
				return
			}
			var r Record
			b.read(&r)
			f(slot, b.key(), r)
		})
		t.hand.cursor = next
		if more {
			return
		}
		t.hand.slot = (slot + 1) % yr.Slots
		if look <= 0 {
			return
		}
	}
}

// Observe calls f with the size of every record, and from then on whenever a record is added or, with a negative
// size, removed. f must not use the table.
func (t *Table) Observe(f func(key []byte, bytes int64)) {
	t.observer = f
	for slot := range yr.Slot(yr.Slots) {
		t.each(slot, 0, t.keys, func(b record) { t.observe(b.key(), b.length(), 1) })
	}
}

func (t *Table) observe(key []byte, bytes uint64, sign int64) {
	if t.observer != nil {
		t.observer(key, sign*int64(bytes)) //nolint:gosec // a record fits into a segment
	}
}
