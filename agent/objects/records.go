package objects

import (
	"encoding/binary"

	"yr/pkg/yr"
)

// A map from keys to bytes, in memory that outlives the daemon. The daemon may be killed at any instruction, so a
// record begins and ends to exist with the write of one byte. Only daemons of one binary read the layout.

// A record is a chain of blocks. Equal blocks cannot fragment the memory.
const (
	blockStateAt  = 0
	blockLengthAt = 1 // how many bytes of the block's data are used
	blockNextAt   = 2 // the offset of the next block, or lastBlock
	blockDataAt   = 6
	blockSize     = 64
	blockDataSize = blockSize - blockDataAt

	lastBlock = ^uint32(0)
)

// The states of a block. The first block of a record has the record's kind as its state.
const (
	blockUnused = iota // so are all blocks after it
	blockUsed          // it is free, or continues a record
	valueRecord
	lenderRecord
	rerunRecord // the object was given up with its node, and its call was to run again
)

type recordKey struct {
	kind   byte
	object yr.ID
}

type recordTable struct {
	memory []byte
	used   uint32               // the offset of the first unused block
	free   []uint32             // the offsets of the free blocks before it
	first  map[recordKey]uint32 // the offset of each record's first block
}

// openRecords returns the table in memory, which is zero or was left by an earlier daemon.
func openRecords(memory []byte) *recordTable {
	t := &recordTable{memory: memory, first: make(map[recordKey]uint32)}
	live := make(map[uint32]bool)
	for ; t.unusedBlocks() > 0 && memory[t.used+blockStateAt] != blockUnused; t.used += blockSize {
		kind := memory[t.used+blockStateAt]
		if kind == blockUsed {
			continue
		}
		t.first[recordKey{kind, yr.ID(memory[t.used+blockDataAt:])}] = t.used
		for at := t.used; at != lastBlock; at = t.next(at) {
			live[at] = true
		}
	}
	for at := uint32(0); at < t.used; at += blockSize {
		if !live[at] {
			t.free = append(t.free, at)
		}
	}
	return t
}

func (t *recordTable) unusedBlocks() int { return (len(t.memory) - int(t.used)) / blockSize }

func (t *recordTable) next(at uint32) uint32 {
	return binary.NativeEndian.Uint32(t.memory[at+blockNextAt:])
}

func (t *recordTable) has(key recordKey) bool {
	_, ok := t.first[key]
	return ok
}

// get returns a copy of a record, or nil.
func (t *recordTable) get(key recordKey) (record []byte) {
	at, ok := t.first[key]
	for ; ok && at != lastBlock; at = t.next(at) {
		record = append(record, t.memory[at+blockDataAt:][:t.memory[at+blockLengthAt]]...)
	}
	return record
}

// add stores a record, which begins with its object's ID, unless the table has one. It returns false if it does not fit.
func (t *recordTable) add(kind byte, record []byte) bool {
	key := recordKey{kind, yr.ID(record)}
	if t.has(key) {
		return true
	}
	blocks := (len(record) + blockDataSize - 1) / blockDataSize
	if blocks > len(t.free)+t.unusedBlocks() {
		return false
	}
	next := lastBlock
	for i := blocks - 1; i >= 0; i-- {
		at := t.allocate()
		block := t.memory[at:][:blockSize]
		block[blockLengthAt] = byte(copy(block[blockDataAt:], record[i*blockDataSize:])) //nolint:gosec // below blockSize
		binary.NativeEndian.PutUint32(block[blockNextAt:], next)
		next = at
	}
	t.memory[next+blockStateAt] = kind
	t.first[key] = next
	return true
}

func (t *recordTable) allocate() (at uint32) {
	if last := len(t.free) - 1; last >= 0 {
		at, t.free = t.free[last], t.free[:last]
		return at
	}
	t.memory[t.used+blockStateAt] = blockUsed
	t.used += blockSize
	return t.used - blockSize
}

// hot: once per object.
func (t *recordTable) remove(key recordKey) {
	at, ok := t.first[key]
	if !ok {
		return
	}
	t.memory[at+blockStateAt] = blockUsed
	delete(t.first, key)
	for ; at != lastBlock; at = t.next(at) {
		t.free = append(t.free, at)
	}
}
