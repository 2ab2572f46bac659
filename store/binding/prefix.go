package binding

// Finds the keys with a prefix. A slot's keys are sorted when they are first listed. After that, a write only notes
// which keys are new or gone, and the next listing sorts those in. So a table that nobody lists pays nothing.

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"yr/pkg/yr"
)

// order has the keys of a slot by name. It refers to a key by its tag, which stays the same when the record moves.
type order struct {
	sorted []uint64 // a key's tag, and below it the key's initials
	// unsorted has the tags of keys that were added or deleted since the last listing, and those of several keys.
	unsorted []uint64
}

// initials returns the first five bytes of a key as a number. They decide most comparisons without the record.
func initials(key []byte) uint64 {
	var b [8]byte
	copy(b[tagBits/8:], key)
	return binary.BigEndian.Uint64(b[:])
}

// noteChange is called when a key with a tag is added or deleted.
//
// hot: every new key.
func (x *index) noteChange(tag uint64) {
	switch {
	case x.order == nil:
	case len(x.order.unsorted) > x.keys/2: // sorting all keys again costs about as much
		x.order = nil
	default:
		x.order.unsorted = append(x.order.unsorted, tag)
	}
}

// Prefix calls f with the keys of a slot that begin with prefix, in any order. It returns how many keys it had to
// sort first. f must not change the table.
func (t *Table) Prefix(slot yr.Slot, prefix []byte, f func(key []byte, r Record)) (sorted int) {
	x := &t.slots[slot]
	if x.keys == 0 {
		return 0
	}
	visit := func(b record) bool {
		matches := bytes.HasPrefix(b.key(), prefix)
		if matches {
			var r Record
			b.read(&r)
			f(b.key(), r)
		}
		return matches
	}
	sorted = t.sort(x)
	for _, e := range x.order.sorted[t.position(x, prefix):] {
		if !visit(t.onlyRecord(x, e&tagMask)) {
			break
		}
	}
	for _, tag := range x.order.unsorted {
		t.eachWithTag(x, tag, func(b record) { visit(b) })
	}
	return sorted
}

// sort brings a slot's order up to date, and returns how many keys it has added.
func (t *Table) sort(x *index) int {
	if x.order == nil {
		x.order = &order{unsorted: make([]uint64, 0, x.keys)}
		for _, e := range x.entries {
			if e != 0 {
				x.order.unsorted = append(x.order.unsorted, e&tagMask)
			}
		}
	}
	o := x.order
	if len(o.unsorted) == 0 {
		return 0
	}
	slices.Sort(o.unsorted)
	changed := slices.Compact(o.unsorted)
	o.sorted = slices.DeleteFunc(o.sorted, func(e uint64) bool {
		_, found := slices.BinarySearch(changed, e&tagMask)
		return found
	})
	type taggedKey struct {
		tag uint64
		key []byte
	}
	added := make([]taggedKey, 0, len(changed))
	o.unsorted = nil
	for _, tag := range changed {
		before := len(added)
		t.eachWithTag(x, tag, func(b record) { added = append(added, taggedKey{tag, b.key()}) })
		if isShared := len(added) > before+1; isShared {
			added, o.unsorted = added[:before], append(o.unsorted, tag)
		}
	}
	if len(added) == 0 {
		return 0
	}
	slices.SortFunc(added, func(a, b taggedKey) int { return bytes.Compare(a.key, b.key) })
	merged, from := make([]uint64, 0, len(o.sorted)+len(added)), 0
	for _, a := range added {
		to := t.position(x, a.key)
		merged, from = append(append(merged, o.sorted[from:to]...), a.tag|initials(a.key)), to
	}
	merged = append(merged, o.sorted[from:]...)
	o.sorted = merged
	return len(added)
}

// position returns the number of sorted keys that are smaller than key.
func (t *Table) position(x *index, key []byte) int {
	at, _ := slices.BinarySearchFunc(x.order.sorted, initials(key), func(e, wanted uint64) int {
		if byInitials := cmp.Compare(e&^tagMask, wanted); byInitials != 0 {
			return byInitials
		}
		return bytes.Compare(t.onlyRecord(x, e&tagMask).key(), key)
	})
	return at
}

func (t *Table) eachWithTag(x *index, tag uint64, f func(record)) {
	x.bucket(x.home(tag), func(e uint64) {
		if e&tagMask == tag {
			f(t.record(e))
		}
	})
}

// onlyRecord returns the record of a sorted key.
func (t *Table) onlyRecord(x *index, tag uint64) (found record) {
	t.eachWithTag(x, tag, func(b record) { found = b })
	return found
}
