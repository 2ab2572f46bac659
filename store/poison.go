package store

import (
	"slices"
	"sync"

	"yr/pkg/yr"
)

// PoisonVariable set to 1 makes a store overwrite each blob that it frees. A read of freed memory then gives a wrong
// value every time, and not only when the memory happens to be reused. The test suites set it.
const PoisonVariable = "TEST_POISON_FREED_MEMORY"

const poisonByte = 0xdb

var poisonBlock = sync.OnceValue(func() []byte { return slices.Repeat([]byte{poisonByte}, 256*kib) })

func poisonWanted() bool { return yr.VariableIsOn(PoisonVariable) }

// poison overwrites a blob before its place can be used again. During recovery it does not, because a session may
// repeat a write from a place of which it has not been told that it is free.
func (s *Store) poison(g *segment, p yr.Place) {
	if recovering := s.inherited > 0 && !s.recovered; recovering {
		return
	}
	block := poisonBlock()
	for at, end := p.Offset, p.Offset+p.Length; at < end; at += uint64(len(block)) { //nolint:gosec // a length
		_, _ = g.file.WriteAt(block[:min(uint64(len(block)), end-at)], int64(at)) //nolint:gosec // below 2^63
	}
}
