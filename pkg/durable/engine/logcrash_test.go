package engine

import (
	"fmt"
	"maps"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

// openSmallLog opens a log whose segments hold three entries of numberedEntry.
func openSmallLog(t *testing.T, dir string, fault Fault) *guardedLog {
	log, err := openLog(dir, newLossyDisk(fault), 1024, hclog.NewNullLogger())
	require.NoError(t, err)
	log.meta.fault, log.failed = fault, func(error) {}
	return log
}

func numberedEntry(index uint64) *raft.Log {
	return &raft.Log{Index: index, Term: 1, Data: fmt.Appendf(nil, "%300d", index)}
}

// changeUntilCrash appends, rotates and truncates in all ways. It returns the entries that the log must still have.
func changeUntilCrash(log *guardedLog) (kept map[uint64]bool, crashed bool) {
	kept = map[uint64]bool{}
	store := func(from, to uint64) bool {
		for i := from; i <= to; i++ {
			if log.StoreLog(numberedEntry(i)) != nil {
				return false
			}
			kept[i] = true
		}
		return true
	}
	remove := func(from, to uint64) bool {
		maps.DeleteFunc(kept, func(i uint64, _ bool) bool { return from <= i && i <= to })
		return log.DeleteRange(from, to) == nil
	}
	finished := store(1, 8) && remove(8, 8) && store(8, 9) && remove(6, 9) && store(6, 7) && remove(1, 4) &&
		remove(5, 7) && store(20, 23)
	return kept, !finished
}

func TestLogIsWritableAfterACrashAtAnyFileOperation(t *testing.T) {
	t.Parallel()
	for survived, crashed := int64(0), true; crashed; survived++ {
		dir := t.TempDir()
		var operations atomic.Int64
		log := openSmallLog(t, dir, func(string, string) error {
			if operations.Add(1) > survived {
				return errDead
			}
			return nil
		})
		var kept map[uint64]bool
		kept, crashed = changeUntilCrash(log)
		require.NoError(t, log.Close())

		for range 2 {
			log = openSmallLog(t, dir, nil)
			last, err := log.LastIndex()
			require.NoError(t, err)
			require.NoError(t, log.StoreLog(numberedEntry(last+1)), "after %d operations", survived)
			kept[last+1] = true
			for i := range kept {
				var entry raft.Log
				require.NoError(t, log.GetLog(i, &entry), "entry %d after %d operations", i, survived)
				require.Equal(t, numberedEntry(i).Data, entry.Data)
			}
			require.NoError(t, log.Close())
		}
	}
}

// A former leader still reads entries for its followers while the new leader replaces them.
func TestReadingDuringATruncationDoesNotStopTheVoter(t *testing.T) {
	t.Parallel()
	log := openSmallLog(t, t.TempDir(), nil)
	defer func() { _ = log.Close() }()
	var finished atomic.Bool
	go func() {
		defer finished.Store(true)
		for range 30 {
			_, _ = log.StoreLog(numberedEntry(1)), log.DeleteRange(1, 1) // log.err has any failure
		}
	}()
	for !finished.Load() {
		_ = log.GetLog(1, new(raft.Log))
	}
	require.NoError(t, log.err())
}
