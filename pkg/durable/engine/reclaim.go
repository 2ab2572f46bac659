package engine

// Gives the space of deleted and overwritten records back. Pebble compacts only in response to writes, and the newest
// snapshot keeps the replaced files. So each voter compacts and takes a snapshot by itself when that is worth the work.

import (
	"bytes"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"yr/pkg/retry"
)

const (
	reclaimInterval = time.Second
	// A voter is quiet after quietIntervals in a row, each with less than quietBytes of log.
	quietIntervals = 5
	quietBytes     = 256 << 10

	// The least garbage that is worth a compaction: on a nearly full disk, on a quiet voter, and on a busy voter.
	minGarbageScarce = 64 << 10
	minGarbageQuiet  = 1 << 20
	minGarbageBusy   = 64 << 20

	// maxSliceBytes of the tables are compacted at a time, or an eighth of the free space.
	maxSliceBytes = 128 << 20
)

// garbage counts the uncompressed bytes that have become useless in the tables since the last compaction.
type garbage struct{ deleted, overwritten atomic.Int64 }

// tableBytes estimates what a record takes in the tables.
func (h *head) tableBytes(key string) int64 {
	const overhead = 32
	if h.large != nil {
		return int64(len(key)) + overhead
	}
	return int64(len(key)) + overhead + h.size
}

// reclaimState is what a voter decides by.
type reclaimState struct {
	deleted, overwritten int64 // see garbage
	tables               int64 // bytes of all table files
	quiet, scarce        bool
}

func (s reclaimState) worthCompacting() bool {
	switch all := s.deleted + s.overwritten; {
	case s.scarce:
		return all >= max(minGarbageScarce, s.tables/1000)
	case s.quiet:
		return all >= max(minGarbageQuiet, s.tables/8)
	default: // Pebble keeps up with overwriting, because the new values cause compactions
		return s.deleted >= max(minGarbageBusy, s.tables/2)
	}
}

// reclaimSpace runs as long as the voter.
func (g *Group) reclaimSpace() {
	var (
		garbage  = &g.fsm.m.garbage
		logBytes int64 // fsm.bytes an interval ago
		calm     int   // intervals in a row with little log
		counted  bool  // whether garbage includes what the previous run left
	)
	for retry.SleepUntilTick(g.life, reclaimInterval) {
		now := g.fsm.bytes.Load()
		calm++
		if now < logBytes || now-logBytes >= quietBytes {
			calm = 0
		}
		logBytes = now
		if !counted {
			if stats := g.fsm.tableStats(); stats.complete {
				garbage.deleted.Add(stats.deleted)
				counted = true
			}
		}
		s := reclaimState{
			deleted: garbage.deleted.Load(), overwritten: garbage.overwritten.Load(),
			quiet: calm >= quietIntervals, scarce: g.options.capacity().scarce(),
		}
		if s.worthCompacting() { // the size is read only if it can matter
			s.tables = g.fsm.tableStats().bytes
		}
		var err error
		began := time.Now()
		switch {
		case s.worthCompacting():
			if err = g.compactAndSnapshot(); err == nil {
				garbage.deleted.Add(-s.deleted)
				garbage.overwritten.Add(-s.overwritten)
			}
		case (s.quiet || s.scarce) && logBytes > g.fsm.scale.of(segmentBytes):
			err = g.snapshotForSpace()
		case s.quiet && calm%quietIntervals == 0 && g.snapshotKeepsGarbage(s):
			err = g.snapshotForSpace()
		default:
			continue
		}
		if err != nil && g.life.Err() == nil {
			g.options.Log.Warn().Err(err).Msg("records: disk space could not be reclaimed; it is tried again")
		}
		retry.Sleep(g.life, time.Since(began)) // at least half of the disk's time is left to other work
	}
}

// snapshotKeepsGarbage says whether a quiet voter should replace its snapshot, because Pebble has compacted by itself.
// The garbage in the tables and in the snapshot have one limit together.
func (g *Group) snapshotKeepsGarbage(s reclaimState) bool {
	unshared := g.snapshots.unsharedBytes()
	return unshared > 0 && unshared+s.deleted+s.overwritten >= max(minGarbageQuiet, g.fsm.tableStats().bytes/8)
}

// compactAndSnapshot works in slices, so that it needs little free space, and Pebble's own compactions get their turns.
func (g *Group) compactAndSnapshot() error {
	if g.fsm.tableStats().sublevels > 4*maxSublevels {
		return errNoRoomToCompact // Pebble keeps trying, and further flushes would only slow reads down
	}
	if err := g.snapshotForSpace(); err != nil {
		return err
	}
	var bounds [][]byte
	err := g.fsm.withTables(func(db *pebble.DB) (err error) {
		bounds, err = sliceBounds(db, g.fsm.m.keys, min(maxSliceBytes, g.options.capacity().free/8))
		return err
	})
	for i := 1; i < len(bounds) && g.life.Err() == nil; i++ {
		// After a slice that had no room, a later slice may free some.
		failure := g.fsm.withTables(func(db *pebble.DB) error { return compactRange(g.life, db, bounds[i-1], bounds[i]) })
		if err == nil {
			err = failure
		}
	}
	if g.life.Err() != nil {
		return g.ended()
	}
	return errors.Join(err, g.snapshotForSpace())
}

// compactRange brings a range down to the last level. Pebble stops at the deepest level that had files at the start,
// and its own compactions can move records below that meanwhile, out of the reach of their deletions.
func compactRange(ctx context.Context, db *pebble.DB, from, to []byte) error {
	levels := db.Metrics().Levels
	lastWasEmpty := levels[len(levels)-1].TablesSize == 0
	err := db.Compact(ctx, from, to, false)
	if err == nil && lastWasEmpty {
		err = db.Compact(ctx, from, to, false)
	}
	return err
}

// sliceBounds returns ascending keys that divide the tables into slices of about the given size.
func sliceBounds(db *pebble.DB, keys keyspace, size int64) ([][]byte, error) {
	levels, err := db.SSTables()
	if err != nil {
		return nil, err
	}
	bounds, files := [][]byte{keys.table(0)}, levels[len(levels)-1]
	var sum int64
	for i := range files {
		sum += int64(files[i].Size) //nolint:gosec // a file's size
		if end := files[i].Largest.UserKey; sum >= size && bytes.Compare(end, bounds[len(bounds)-1]) > 0 {
			bounds, sum = append(bounds, bytes.Clone(end)), 0
		}
	}
	return append(bounds, keys.table(0xff)), nil
}

func (f *fsm) withTables(use func(*pebble.DB) error) error {
	done, err := f.view()
	if err != nil {
		return err
	}
	defer done()
	return use(f.m.db)
}

type tableStats struct {
	bytes     int64 // of all table files
	deleted   int64 // Pebble's estimate of the bytes of deleted records in them
	sublevels int32 // flushes that wait for a compaction
	complete  bool  // whether deleted covers all files that Pebble found at its start
}

// tableStats returns zeros if the tables are closed.
func (f *fsm) tableStats() (s tableStats) {
	_ = f.withTables(func(db *pebble.DB) error {
		m := db.Metrics()
		s.bytes, s.sublevels = m.Total().TablesSize, m.Levels[0].Sublevels
		s.complete = m.Table.InitialStatsCollectionComplete
		s.deleted = int64(m.Table.Garbage.PointDeletionsBytesEstimate) //nolint:gosec // less than the disk
		return nil
	})
	return s
}
