package binding

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"yr/pkg/yr"
	"yr/store"
)

// machine is a node's memory: what its parent process keeps while daemons come and go.
type machine struct {
	t        testing.TB
	capacity uint64
	kept     map[string]*os.File
	store    *store.Store
}

func newMachine(t testing.TB, capacity uint64) *machine {
	m := &machine{t: t, capacity: capacity, kept: map[string]*os.File{}}
	m.boot()
	t.Cleanup(func() {
		require.NoError(t, m.store.Check())
		require.NoError(t, m.store.Close(context.Background()))
		for _, f := range m.kept {
			require.NoError(t, f.Close())
		}
	})
	return m
}

func (m *machine) boot() {
	m.store = store.New(store.Options{
		Capacity: m.capacity, Headroom: func() (uint64, bool) { return 1 << 40, true },
		Keep: func(name string, f *os.File) error {
			fd, err := unix.Dup(int(f.Fd()))
			m.kept[name] = os.NewFile(uintptr(fd), name)
			return err
		},
		Drop: func(name string) {
			require.NoError(m.t, m.kept[name].Close())
			delete(m.kept, name)
		},
	})
	require.NoError(m.t, m.store.Open(context.Background()))
}

// restart is the crash of a daemon and the start of the next one.
func (m *machine) restart() *Table {
	require.NoError(m.t, m.store.Close(context.Background()))
	m.boot()
	return m.inherit()
}

func (m *machine) inherit() *Table {
	for name, f := range m.kept {
		fd, err := unix.Dup(int(f.Fd()))
		require.NoError(m.t, err)
		require.NoError(m.t, m.store.Adopt(name, os.NewFile(uintptr(fd), name)))
	}
	t := m.open()
	m.store.EndRecovery()
	return t
}

func (m *machine) open() *Table {
	t, err := Open(m.store, "keys")
	require.NoError(m.t, err)
	return t
}

// rounds is how often a test repeats itself: less with -short, for the race detector.
func rounds(n int) int {
	if testing.Short() {
		return n / 5
	}
	return n
}

// model is the same as a Table, in an obvious way.
type model map[yr.Slot]map[string]Record

func (m model) of(slot yr.Slot) map[string]Record {
	if m[slot] == nil {
		m[slot] = map[string]Record{}
	}
	return m[slot]
}

// same compares the table with what it should be.
func (m model) same(t testing.TB, table *Table) {
	t.Helper()
	require.NoError(t, table.Check())
	keys := 0
	for slot, records := range m {
		keys += len(records)
		require.Equal(t, len(records), table.Keys(slot))
		for key, want := range records {
			got, ok := table.Get(slot, []byte(key))
			require.True(t, ok, "slot %d key %q", slot, key)
			require.Equal(t, want, copied(got), "slot %d key %q", slot, key)
		}
	}
	require.Equal(t, keys, table.Stats().Keys)
}

func copied(r Record) Record {
	r.Value, r.Extra = append([]byte{}, r.Value...), append([]byte{}, r.Extra...)
	return r
}

func randomRecord(r *rand.Rand, most int) Record {
	small := binary.LittleEndian.AppendUint32(nil, r.Uint32())
	rec := Record{
		Version: r.Uint64(), Expires: r.Int64(), Mode: small[0], Consistency: small[1], Flags: small[2],
		Value: []byte(strings.Repeat("v", r.IntN(most))), Extra: []byte(strings.Repeat("x", r.IntN(3)*r.IntN(50))),
	}
	if r.IntN(4) == 0 {
		rec.Object, rec.Size = yr.NewID(), r.Uint64()
	}
	return rec
}

func TestTheTableIsAMap(t *testing.T) {
	for seed := range uint64(rounds(10)) { //nolint:gosec // small
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			m := newMachine(t, 64<<20)
			table, want := m.open(), model{}
			slots := []yr.Slot{0, 1, 2000, yr.Slots - 1}[:1+r.IntN(4)]
			most := []int{10, 100, 4096}[r.IntN(3)]
			for step := range 30_000 {
				slot := slots[r.IntN(len(slots))]
				key := fmt.Sprintf("key-%d", r.IntN(2000))
				switch n := r.IntN(1000); {
				case n < 600:
					rec := randomRecord(r, most)
					require.NoError(t, table.Put(slot, []byte(key), &rec))
					want.of(slot)[key] = rec
				case n < 900:
					_, ok := want.of(slot)[key]
					require.Equal(t, ok, table.Delete(slot, []byte(key)))
					delete(want.of(slot), key)
				case n < 901:
					table.Clear(slot)
					clear(want.of(slot))
				case n < 990:
					table.Step(10_000)
				}
				if step%5000 == 0 {
					want.same(t, table)
				}
			}
			want.same(t, table)
			want.same(t, m.restart())
		})
	}
}
