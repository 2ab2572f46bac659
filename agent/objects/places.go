package objects

import (
	"encoding/binary"

	"yr/pkg/yr"
)

// A restarted daemon cannot learn from its clients alone which bytes of shared memory are in use. Workers do not report
// the arguments that they read, and a peer may report a place that spilling has given to another object.
// So the node records every place that it hands out, in memory that outlives the daemon.

// PlacesSize is the size of that memory. One half has the places of 4 million objects, and the other is a recordTable.
// Only the used part is resident.
const PlacesSize = 2 * (4 << 20) * recordSize

// The layout of a placeRecord. Only daemons of one binary read it.
const (
	stateAt      = 0
	idAt         = 4
	segmentAt    = idAt + yr.IDLen
	generationAt = segmentAt + 4
	offsetAt     = generationAt + 4
	lengthAt     = offsetAt + 8
	readersAt    = lengthAt + 8
	recordSize   = readersAt + 8
)

// The states of a placeRecord. All records after an unused one are unused.
const (
	recordUnused = iota
	recordFree
	recordLive
)

// placeRecord says which object is at a place, and which calls may be reading it.
type placeRecord [recordSize]byte

func (r *placeRecord) id() yr.ID { return yr.ID(r[idAt:]) }

func (r *placeRecord) place() yr.Place {
	e := binary.NativeEndian
	return yr.Place{
		Segment: e.Uint32(r[segmentAt:]), Generation: e.Uint32(r[generationAt:]),
		Offset: e.Uint64(r[offsetAt:]), Length: e.Uint64(r[lengthAt:]),
	}
}

func (r *placeRecord) readers() callFilter {
	return callFilter(binary.NativeEndian.Uint64(r[readersAt:]))
}

func (r *placeRecord) setReaders(f callFilter) {
	binary.NativeEndian.PutUint64(r[readersAt:], uint64(f))
}

// callFilter is a Bloom filter of calls. A false positive only keeps an object in memory until one more call has ended.
type callFilter uint64

func filterOf(call yr.ID) callFilter {
	var hash uint64
	for _, b := range call {
		hash = (hash + uint64(b)) * 0x9e3779b97f4a7c15 // Fibonacci hashing, of which the high bits are the good ones
	}
	return 1<<(hash>>58) | 1<<(hash>>52%64)
}

func (f callFilter) includes(other callFilter) bool { return f&other == other }

// placeTable has a record for each place that a process or a peer was told, until the place is freed.
type placeTable struct {
	unused  []byte
	free    []*placeRecord
	records map[yr.Place]*placeRecord
}

// openPlaces returns the table in memory, which is zero or was left by an earlier daemon.
func openPlaces(memory []byte) *placeTable {
	t := &placeTable{unused: memory, records: make(map[yr.Place]*placeRecord)}
	for ; len(t.unused) >= recordSize && t.unused[stateAt] != recordUnused; t.unused = t.unused[recordSize:] {
		if r := (*placeRecord)(t.unused); r[stateAt] == recordLive {
			t.records[r.place()] = r
		} else {
			t.free = append(t.free, r)
		}
	}
	return t
}

// add records an object's place, unless the table has it or is full.
//
// hot: once per read of an object in shared memory.
func (t *placeTable) add(id yr.ID, p yr.Place) {
	var r *placeRecord
	switch last := len(t.free) - 1; {
	case t.records[p] != nil:
		return
	case last >= 0:
		r, t.free = t.free[last], t.free[:last]
	case len(t.unused) >= recordSize:
		r, t.unused = (*placeRecord)(t.unused), t.unused[recordSize:]
	default:
		return
	}
	e := binary.NativeEndian
	copy(r[idAt:], id[:])
	e.PutUint32(r[segmentAt:], p.Segment)
	e.PutUint32(r[generationAt:], p.Generation)
	e.PutUint64(r[offsetAt:], p.Offset)
	e.PutUint64(r[lengthAt:], p.Length)
	r.setReaders(0)
	r[stateAt] = recordLive // last, because the daemon may be killed at any instruction
	t.records[p] = r
}

func (t *placeTable) has(id yr.ID, p yr.Place) bool {
	r := t.records[p]
	return r != nil && r.id() == id
}

func (t *placeTable) remove(p yr.Place) {
	if r := t.records[p]; r != nil {
		r[stateAt] = recordFree
		t.free = append(t.free, r)
		delete(t.records, p)
	}
}

func (t *placeTable) addReader(p yr.Place, call yr.ID) {
	if r := t.records[p]; r != nil {
		r.setReaders(r.readers() | filterOf(call))
	}
}

func (t *placeTable) clearReaders(p yr.Place) {
	if r := t.records[p]; r != nil {
		r.setReaders(0)
	}
}
