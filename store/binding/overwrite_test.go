package binding

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func TestOverwritingWithTheSameSizeTakesNoMemory(t *testing.T) {
	m := newMachine(t, 64<<20)
	table, want := m.open(), model{}
	var billed int64
	table.Observe(func(_ []byte, bytes int64) { billed += bytes })
	for version := range uint64(1000) {
		key := fmt.Sprint(version % 10)
		r := copied(Record{Version: version, Value: bytes.Repeat([]byte{byte(version)}, 4096)})
		require.NoError(t, table.Put(1, []byte(key), &r))
		want.of(1)[key] = r
	}
	require.EqualValues(t, minSegment, table.Stats().Segments)
	require.Zero(t, table.head.dead())
	require.EqualValues(t, table.Live(), billed)
	want.same(t, table)
	want.same(t, m.restart())
}

func TestARecordOfTheSameLengthButAnotherShapeIsAppended(t *testing.T) {
	for name, next := range map[string]Record{
		"more padding":   {Value: make([]byte, 39)},
		"an extra":       {Value: make([]byte, 30), Extra: make([]byte, 10)},
		"with an object": {Value: make([]byte, 40-objectSize), Object: yr.NewID()},
	} {
		t.Run(name, func(t *testing.T) {
			table := newMachine(t, 64<<20).open()
			require.NoError(t, table.Put(1, []byte("8 bytes."), &Record{Value: make([]byte, 40)}))
			require.NoError(t, table.Put(1, []byte("8 bytes."), &next))
			require.Equal(t, table.Live(), table.head.dead())
			model{1: {"8 bytes.": copied(next)}}.same(t, table)
		})
	}
}

// TestACrashDuringAnOverwriteKeepsTheNewRecord recovers from the memory after each store of segment.overwrite.
func TestACrashDuringAnOverwriteKeepsTheNewRecord(t *testing.T) {
	table, key := newMachine(t, 64<<20).open(), []byte("key")
	require.NoError(t, table.Put(1, key, &Record{Version: 1, Value: bytes.Repeat([]byte("a"), 100)}))
	neighbor := copied(Record{Version: 2})
	require.NoError(t, table.Put(1, []byte("neighbor"), &neighbor))
	next := copied(Record{Version: 3, Value: bytes.Repeat([]byte("b"), 100)})
	g, n := table.head, table.record(table.entryOf("key")).length()
	old, last := record(g.mem[segmentHead:]), record(g.mem[offset(g.append(1, key, &next, n)):])
	recovers := func() {
		t.Helper()
		model{1: {"key": next, "neighbor": neighbor}}.same(t, image{slices.Clone(g.mem[:1024])}.next())
	}

	recovers()
	old[0], old[offChanging] = 1, changingExpiry
	for i := uint64(offSum); i < n; i++ {
		recovers()
		old[i] = last[i]
	}
	recovers()
	old[0], old[offChanging] = 0, 0
	recovers()
	last.setDead()
	recovers()
}
