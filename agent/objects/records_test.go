package objects

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func TestTheNextDaemonFindsExactlyTheRecordsThatWereNotRemoved(t *testing.T) {
	const capacity = 20 // blocks
	random, memory := rand.New(rand.NewPCG(1, 0)), make([]byte, capacity*blockSize)
	table, want, used := openRecords(memory), map[recordKey][]byte{}, 0
	blocks := func(record []byte) int { return (len(record)-1)/blockDataSize + 1 }
	for round := range 2000 {
		key := recordKey{[]byte{valueRecord, lenderRecord}[random.IntN(2)], yr.ID{"abcdefgh"[random.IntN(8)]}}
		if record := want[key]; record != nil {
			table.remove(key)
			delete(want, key)
			used -= blocks(record)
		} else {
			record = append(key.object[:], bytes.Repeat([]byte{byte(round), 2, 3}, random.IntN(80))...)
			fits := used+blocks(record) <= capacity
			require.Equal(t, fits, table.add(key.kind, record))
			if fits {
				want[key] = record
				used += blocks(record)
			}
		}
		if random.IntN(5) == 0 {
			if used < capacity {
				table.allocate() // The daemon is killed in the middle of add.
			}
			table = openRecords(memory)
		}
		require.Len(t, table.first, len(want))
		for key, record := range want {
			require.Equal(t, record, table.get(key))
		}
	}
}
