// Package binding is the table that says what each key is bound to: a small value,
// or the object that has the bytes. It lies in shared memory that outlives the
// daemon, so that a crash forgets no key.
//
// Records are appended to segments, or overwrite one of the same shape; a small
// hash index for each slot, in ordinary memory, says where the last record of a key
// lies. See store/DESIGN.md for why.
package binding

import (
	"hash/maphash"

	"yr/pkg/yr"
	"yr/store"
)

// Limits of a record.
const (
	MaxKey   = 1<<16 - 1
	MaxValue = 64 << 20 // value and extra together: they have to fit into a segment
)

// Record is what a key is bound to. Read from the table, Value and Extra alias its
// memory: they are good until the next call that changes the table, and fault after
// the Step that frees it.
type Record struct {
	Version                  uint64
	Expires                  int64 // milliseconds of the Unix clock; 0: never
	Mode, Consistency, Flags uint8
	Value                    []byte // small values
	Object                   yr.ID  // has the bytes of large ones
	Size                     uint64 // of the value, kept only with an Object
	Extra                    []byte // whatever the owner of the key keeps with it
}

// HasObject reports whether Object is set. Unlike Object.IsZero, it neither copies the ID nor calls a function.
//
// hot: every key.
func (r *Record) HasObject() bool {
	return le.Uint64(r.Object[:])|le.Uint64(r.Object[8:])|uint64(le.Uint32(r.Object[16:])) != 0
}

// Table is not safe for concurrent use: whoever decides about keys has a lock.
type Table struct {
	// Essential lets the table grow a little in a full store; see store.EssentialPages.
	Essential bool

	store    *store.Store
	purpose  string // how the store finds the table's pages again
	seed     maphash.Seed
	slots    [yr.Slots]index
	segments []*segment // by number, as in the index; nil: a number that is free
	free     []uint16   // numbers

	head   *segment // takes new records; nil: there is none yet
	spare  *segment // empty, so that there is always room to clean; see step.go
	warm   *segment // empty, the next head: a new page costs more than a record
	victim *segment // being emptied
	at     uint64   // where in the victim
	last   uint64   // life of the youngest segment

	keys  int
	live  uint64 // bytes of live records
	total uint64 // bytes of all segments
	tight bool   // a Put found no room since the last cleaning

	hand hand // of Cold

	observer func(key []byte, bytes int64) // see Observe; may be nil
}

// Open returns the table that an earlier daemon left in s for a purpose (a short
// word), or an empty one. It is called before the end of the store's recovery. A
// million small keys take about half a second.
func Open(s *store.Store, purpose string) (*Table, error) {
	t := &Table{store: s, purpose: purpose, seed: maphash.MakeSeed()}
	found, err := s.Inherited(purpose)
	if err != nil {
		return nil, err
	}
	t.recover(found)
	return t, nil
}

// Get returns what key is bound to, expired or not.
func (t *Table) Get(slot yr.Slot, key []byte) (r Record, ok bool) {
	ok = t.Load(slot, key, &r)
	return r, ok
}

// Load is Get into r. Returning a Record through an interface costs as much as finding it.
//
// hot: every read and write of a key.
func (t *Table) Load(slot yr.Slot, key []byte, r *Record) bool {
	*r = Record{}
	x := &t.slots[slot]
	i := t.find(x, t.tag(key), key)
	if i < 0 {
		return false
	}
	b := t.record(x.entries[i])
	if b[offRead] == 0 {
		b[offRead] = 1
	}
	b.read(r)
	return true
}

// Put binds key to r, whatever it was bound to before. What r points to is copied,
// and may be the table's own. The error has code StoreFull when memory is short:
// delete keys, Step, and try again.
//
// hot: every write of a key.
func (t *Table) Put(slot yr.Slot, key []byte, r *Record) error {
	n, err := length(key, r)
	if err != nil {
		return err
	}
	g, err := t.room(n, r)
	if err != nil && t.putExpiry(slot, key, r) {
		return nil
	}
	if err != nil {
		return err
	}
	tag := t.tag(key)
	x := &t.slots[slot]
	i := t.find(x, tag, key)
	e := g.append(slot, key, r, n)
	if i >= 0 {
		old := x.entries[i]
		if b, last := t.record(old), record(g.mem[offset(e):]); b.sameShape(last) {
			g.overwrite(b, last)
			return nil
		}
		x.entries[i] = tag | e
		t.bury(old)
	} else {
		x.insert(tag | e)
		t.keys++
	}
	t.live += n
	t.observe(key, n, 1)
	return nil
}

// Delete reports whether key was bound.
func (t *Table) Delete(slot yr.Slot, key []byte) bool {
	x := &t.slots[slot]
	i := t.find(x, t.tag(key), key)
	if i < 0 {
		return false
	}
	t.bury(x.entries[i])
	x.remove(i)
	t.keys--
	return true
}

// Clear deletes all keys of a slot.
func (t *Table) Clear(slot yr.Slot) {
	x := &t.slots[slot]
	for _, e := range x.entries {
		if e != 0 {
			t.bury(e)
		}
	}
	t.keys -= x.keys
	*x = index{}
}

// Keys is how many keys a slot has.
func (t *Table) Keys(slot yr.Slot) int { return t.slots[slot].keys }

// bury marks a record dead, in the memory that outlives the daemon too.
func (t *Table) bury(e uint64) {
	g := t.segments[number(e)]
	b := record(g.mem[offset(e):])
	n := b.length()
	b.setDead()
	g.live -= n
	t.live -= n
	t.observe(b.key(), n, -1)
}

// record is where an entry of the index points to.
func (t *Table) record(e uint64) record {
	return record(t.segments[number(e)].mem[offset(e):])
}

// tag is the part of an entry that tells keys apart.
func (t *Table) tag(key []byte) uint64 {
	return maphash.Bytes(t.seed, key) & tagMask
}

// find returns the position of a key's entry, -1 if there is none.
func (t *Table) find(x *index, tag uint64, key []byte) int {
	if x.keys == 0 {
		return -1
	}
	mask := len(x.entries) - 1
	for i := x.home(tag); ; i = (i + 1) & mask {
		e := x.entries[i]
		if e == 0 {
			return -1
		}
		if e&tagMask == tag && t.record(e).has(key) {
			return i
		}
	}
}

// Len is the number of records of a slot.
func (t *Table) Len(slot yr.Slot) int { return t.slots[slot].keys }

// Live is Stats().Live in constant time.
func (t *Table) Live() uint64 { return t.live }

// Stats are sizes in bytes, and the number of keys.
type Stats struct {
	Keys     int
	Live     uint64 // records of keys
	Segments uint64 // shared memory: live and dead records, and room
	Index    uint64 // ordinary memory
}

// Stats counts; time is proportional to the number of slots.
func (t *Table) Stats() Stats {
	s := Stats{Keys: t.keys, Live: t.live, Segments: t.total}
	for i := range t.slots {
		s.Index += uint64(len(t.slots[i].entries)) * 8
	}
	return s
}
