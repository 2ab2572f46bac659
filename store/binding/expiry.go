package binding

// A full table changes the expiry and the flags of a key in place, because both can lead to making room.

import (
	"bytes"

	"yr/pkg/yr"
)

// changingExpiry marks a record whose checksum may belong to its previous expiry, or a dead one that is being
// overwritten. A crash can leave the mark.
const changingExpiry = 0xe5

// putExpiry does a Put without new memory, if r differs from the key's record in nothing but its expiry and flags.
func (t *Table) putExpiry(slot yr.Slot, key []byte, r *Record) bool {
	x := &t.slots[slot]
	i := t.find(x, t.tag(key), key)
	if i < 0 {
		return false
	}
	var old Record
	b := t.record(x.entries[i])
	b.read(&old)
	sameTerms := old.Version == r.Version && old.Mode == r.Mode && old.Consistency == r.Consistency
	if !sameTerms || old.Object != r.Object || !bytes.Equal(old.Value, r.Value) || !bytes.Equal(old.Extra, r.Extra) {
		return false
	}
	unmarked := le.Uint64(b) &^ (0xff << (8 * offChanging))
	store64(b, unmarked|changingExpiry<<(8*offChanging))
	store64(b[offExpires:], uint64(r.Expires)) //nolint:gosec // as in write
	b[offFlags] = r.Flags
	le.PutUint32(b[offSum:], b.sum())
	store64(b, unmarked)
	return true
}
