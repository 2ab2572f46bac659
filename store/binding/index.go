package binding

import "math/bits"

// Index is where the records of one slot's keys lie: open addressing, 8 bytes an
// entry, no pointers, a power of two long and at most three quarters full. An entry
// holds the top 24 bits of the key's hash, the number of a segment (16) and the
// place in it in units of 8 bytes (24). 0 is no entry: no record lies at 0.
//
// The home of an entry is given by the top bits of its hash. So the index can grow
// without looking at a record, and is in the order of hashes but for small
// displacements: a cursor over hashes stays true while it grows and shrinks.
type index struct {
	entries []uint64
	keys    int
	shift   uint8  // 64 less the binary logarithm of len(entries)
	order   *order // nil: the keys are not sorted
}

const (
	tagBits = 24
	tagMask = (1<<tagBits - 1) << (64 - tagBits)

	placeBits = 24
	maxOffset = 8 << placeBits // of a segment

	minEntries = 4
)

func entry(segment uint16, offset uint64) uint64 { return uint64(segment)<<placeBits | offset/8 }

func number(e uint64) uint16 { return uint16(e >> placeBits) } //nolint:gosec // cut on purpose

func offset(e uint64) uint64 { return e & (1<<placeBits - 1) * 8 }

func (x *index) home(e uint64) int { return int(e >> x.shift) } //nolint:gosec // below len(entries)

// insert adds an entry for a key that has none.
func (x *index) insert(e uint64) {
	if x.keys >= len(x.entries)/4*3 {
		x.resize(max(minEntries, 2*len(x.entries)))
	}
	x.place(e)
	x.keys++
	x.noteChange(e & tagMask)
}

func (x *index) place(e uint64) {
	mask := len(x.entries) - 1
	i := x.home(e)
	for x.entries[i] != 0 {
		i = (i + 1) & mask
	}
	x.entries[i] = e
}

// remove clears position i and moves back what was displaced because of it.
func (x *index) remove(i int) {
	x.keys--
	x.noteChange(x.entries[i] & tagMask)
	if x.keys == 0 {
		*x = index{}
		return
	}
	mask := len(x.entries) - 1
	for j := (i + 1) & mask; x.entries[j] != 0; j = (j + 1) & mask {
		e := x.entries[j]
		if (j-x.home(e))&mask >= (j-i)&mask {
			x.entries[i] = e
			i = j
		}
	}
	x.entries[i] = 0
	if x.keys < len(x.entries)/8 && len(x.entries) > minEntries {
		x.resize(len(x.entries) / 2)
	}
}

func (x *index) resize(size int) {
	old := x.entries
	x.entries = make([]uint64, size)
	x.shift = uint8(64 - bits.TrailingZeros(uint(size))) //nolint:gosec // 40 to 64
	for _, e := range old {
		if e != 0 {
			x.place(e)
		}
	}
}

// bucket calls f for the entries whose home is i.
func (x *index) bucket(i int, f func(e uint64)) {
	mask := len(x.entries) - 1
	for j := i; x.entries[j] != 0; j = (j + 1) & mask {
		if e := x.entries[j]; x.home(e) == i {
			f(e)
		}
	}
}
