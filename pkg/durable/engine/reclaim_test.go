package engine

import (
	"crypto/rand"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/stretchr/testify/require"

	"yr/pkg/disk"
	"yr/pkg/durable"
)

// usedBytes counts each file below dir once, however many links it has.
func usedBytes(dir string) (sum int64) {
	seen := map[uint64]bool{}
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		var st syscall.Stat_t
		if syscall.Stat(path, &st) == nil && !seen[st.Ino] {
			seen[st.Ino], sum = true, sum+st.Blocks*512
		}
		return nil
	})
	return sum
}

// writeRecords gives the records from <= i < to random values of the given size, or deletes them if it is 0.
// The keys are scattered, as those of slots are.
func writeRecords(t testing.TB, s durable.Store, from, to, size int) {
	t.Helper()
	for from < to {
		var txn durable.Txn
		for ; from < to && len(txn.Do) < 1000 && len(txn.Do)*size < 256<<10; from++ {
			w := durable.Write{Key: scatteredKey(from), Delete: size == 0}
			if size > 0 {
				w.Value = make([]byte, size)
				_, _ = rand.Read(w.Value)
			}
			txn.Do = append(txn.Do, w)
		}
		_, err := s.Apply(t.Context(), txn)
		require.NoError(t, err)
	}
}

func scatteredKey(i int) string { return fmt.Sprintf("%03x/key-%d", i*2531%4096, i) }

const smallDisk = 128 << 20

func smallDiskWith(free int64) func() capacity {
	return func() capacity { return capacity{free: free, size: smallDisk} }
}

func awaitUsedBelow(t *testing.T, dir string, bytes int64) {
	t.Helper()
	require.Eventually(t, func() bool { return usedBytes(dir) < bytes }, time.Minute, 50*time.Millisecond)
}

func TestSpaceComesBackWithoutFurtherWrites(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		free    int64
		restart bool
	}{
		"with much free space":  {free: smallDisk},
		"on a nearly full disk": {free: smallDisk / 8},
		"after a restart":       {free: smallDisk, restart: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := Options{Dir: t.TempDir(), capacity: smallDiskWith(c.free)}
			g := openLone(t, o)
			writeRecords(t, g, 0, 160, 100<<10)
			require.Greater(t, usedBytes(o.Dir), int64(16<<20))
			writeRecords(t, g, 1, 160, 0)
			if c.restart {
				require.NoError(t, g.takeSnapshot())
				require.NoError(t, g.Close(t.Context()))
				g = openLone(t, o)
			}
			awaitUsedBelow(t, o.Dir, 8<<20)

			require.NoError(t, g.Close(t.Context()))
			g = openLone(t, o)
			require.Len(t, must(g.Range(t.Context(), "0", "g", 0)).Records, 1)
			require.NoError(t, g.Check(t.Context()))
		})
	}
}

// Pebble can compact the deletions by itself before a restart. Then only the snapshot has the deleted records.
func TestSpaceThatOnlyTheSnapshotKeepsComesBack(t *testing.T) {
	t.Parallel()
	o := Options{Dir: t.TempDir(), capacity: smallDiskWith(smallDisk)}
	g := openLone(t, o)
	compact := func(db *pebble.DB) error {
		return compactRange(t.Context(), db, g.fsm.m.keys.table(0), g.fsm.m.keys.table(0xff))
	}
	writeRecords(t, g, 0, 15, 100<<10)
	require.NoError(t, g.compactAndSnapshot())
	writeRecords(t, g, 1, 15, 0)
	require.NoError(t, g.fsm.withTables(compact))
	require.NoError(t, g.Close(t.Context()))

	g = openLone(t, o)
	reclaimed := func() bool { return g.snapshots.unsharedBytes() < minGarbageQuiet }
	require.Eventually(t, reclaimed, time.Minute, 50*time.Millisecond)
	require.Len(t, must(g.Range(t.Context(), "0", "g", 0)).Records, 1)
}

func TestWritesGoOnWhileCompactionsHaveNoRoom(t *testing.T) {
	t.Parallel()
	var free atomic.Int64
	free.Store(compactionFloor - 1)
	dir := t.TempDir()
	g := openLone(t, Options{Dir: dir, capacity: func() capacity { return capacity{free: free.Load(), size: smallDisk} }})
	writeRecords(t, g, 0, 1000, 10<<10)
	writeRecords(t, g, 0, 1000, 0)
	require.Greater(t, g.fsm.tableStats().sublevels, int32(maxSublevels))

	free.Store(smallDisk / 8)
	awaitUsedBelow(t, dir, 8<<20)
	require.NoError(t, g.Err())
}

func TestWhenACompactionIsWorthIt(t *testing.T) {
	const mb = 1 << 20
	for name, c := range map[string]struct {
		state reclaimState
		want  bool
	}{
		"a full disk without garbage":      {reclaimState{tables: 100 * mb, scarce: true, quiet: true}, false},
		"one deletion on a full disk":      {reclaimState{deleted: mb / 5, tables: 100 * mb, scarce: true}, true},
		"a small part of large tables":     {reclaimState{deleted: 50 * mb, tables: 1000 * mb, quiet: true}, false},
		"overwriting that has ended":       {reclaimState{overwritten: 500 * mb, tables: 1000 * mb, quiet: true}, true},
		"overwriting that goes on":         {reclaimState{overwritten: 5000 * mb, tables: 1000 * mb}, false},
		"most is deleted, and writes come": {reclaimState{deleted: 600 * mb, tables: 1000 * mb}, true},
	} {
		require.Equal(t, c.want, c.state.worthCompacting(), name)
	}
}

func TestDamageThatIsFoundWhileServingFailsTheNextOpen(t *testing.T) {
	t.Parallel()
	o := Options{Dir: t.TempDir(), Node: "n1", capacity: smallDiskWith(smallDisk)}
	g := openLone(t, o)
	writeRecords(t, g, 0, 100, 10<<10)
	require.NoError(t, g.compactAndSnapshot())
	require.NoError(t, g.Close(t.Context()))
	// Only the verification reads this file.
	path := must(filepath.Glob(filepath.Join(o.Dir, "snapshots/*/tables/OPTIONS-*")))[0]
	intact := must(os.ReadFile(path))
	flipText(t, path, "Version")

	g = New(o)
	_ = g.Open(t.Context()) // on a slow machine the verification ends first
	require.True(t, g.unverified)
	<-g.Failed()
	require.ErrorContains(t, g.Err(), path)
	require.NoError(t, g.Close(t.Context()))
	require.ErrorIs(t, New(o).Open(t.Context()), disk.ErrDamaged)

	require.NoError(t, os.WriteFile(path, intact, 0o600))
	openLone(t, o)
	require.NoFileExists(t, filepath.Join(o.Dir, damagedFile))
}
