package engine

// When a voter takes a snapshot, and how much of its log it keeps afterwards.

import (
	"io/fs"
	"path/filepath"
	"syscall"
	"time"

	"yr/pkg/retry"
)

const (
	// minTrailing log entries, or about trailingBytes of them, stay after a snapshot, so
	// that a voter that was away for a moment needs no snapshot.
	minTrailing   = 128
	maxTrailing   = 16 << 10
	trailingBytes = 16 << 20
	// Entries differ much in size, so the number of segments that stay is limited too.
	trailingSegments         = 5
	trailingSegmentsForSpace = 2
)

// snapshot takes one whenever enough log has come together, or the last one keeps too many replaced files.
func (g *Group) snapshot() {
	for {
		var err error
		select {
		case <-g.life.Done():
			return
		case <-g.fsm.full:
			err = g.takeSnapshot()
		case <-g.fsm.superseded:
			if g.snapshotWastesSpace() {
				err = g.snapshotForSpace()
			}
			retry.Sleep(g.life, roomPause) // a compaction deletes many files in a row
		}
		if err != nil && g.life.Err() == nil {
			g.options.Log.Warn().Err(err).Uint32("group", g.options.Group).Msg("records: no snapshot this time")
			retry.Sleep(g.life, time.Second)
		}
	}
}

func (g *Group) snapshotWastesSpace() bool {
	wasted := g.snapshots.unsharedBytes()
	if wasted < g.fsm.scale.of(tableFileBytes) {
		return false
	}
	return wasted > g.options.capacity().free/4 || wasted > max(g.fsm.scale.of(snapshotBytes), g.fsm.tableStats().bytes/4)
}

// unsharedBytes is what a new snapshot would free: a received stream, or table files that the tables no longer link to.
func (s *snapshots) unsharedBytes() (sum int64) {
	newest, err := s.List()
	if err != nil || len(newest) == 0 {
		return 0
	}
	_ = filepath.WalkDir(filepath.Join(s.dir, newest[0].ID), func(path string, _ fs.DirEntry, _ error) error {
		var st syscall.Stat_t
		holdsRecords := filepath.Ext(path) == tableSuffix || filepath.Base(path) == "stream"
		if holdsRecords && syscall.Stat(path, &st) == nil && st.Nlink == 1 {
			sum += st.Size
		}
		return nil
	})
	return sum
}

// snapshotForSpace takes a snapshot unless its flush could fill the disk.
func (g *Group) snapshotForSpace() error {
	const metadataBytes = 1 << 20
	flushBytes := 2 * min(g.fsm.bytes.Load(), g.fsm.scale.of(memTableBytes)) // each value is in history too
	if g.options.capacity().free < flushBytes+metadataBytes {
		return errNoRoomToCompact
	}
	return g.snapshotKeeping(trailingSegmentsForSpace)
}

func (g *Group) takeSnapshot() error {
	if g.options.capacity().scarce() {
		return g.snapshotKeeping(trailingSegmentsForSpace)
	}
	return g.snapshotKeeping(trailingSegments)
}

func (g *Group) snapshotKeeping(segments int) error {
	config := g.raft.ReloadableConfig()
	config.TrailingLogs = g.trailingEntries(segments)
	if err := g.raft.ReloadConfig(config); err != nil {
		return err
	}
	taken := make(chan error, 1)
	go func() { taken <- g.raft.Snapshot().Error() }()
	select {
	case err := <-taken:
		return err
	case <-g.failed: // Raft may answer no more
		return g.Err()
	}
}

func (g *Group) trailingEntries(segments int) uint64 {
	if g.options.trailing != 0 {
		return g.options.trailing
	}
	wanted := uint64(maxTrailing)
	if entries, bytes := g.fsm.entries.Load(), g.fsm.bytes.Load(); bytes > 0 && entries > 0 {
		wanted = uint64(min(max(trailingBytes*entries/bytes, minTrailing), maxTrailing))
	}
	last, first := g.raft.LastIndex(), g.log.meta.firstIndexOfNewest(segments)
	return min(wanted, last-min(first, last)+1)
}

// firstIndexOfNewest returns the index at which the newest n segments begin, or 0 if there are no others.
func (s *logStateStore) firstIndexOfNewest(n int) uint64 {
	s.lock <- struct{}{}
	defer func() { <-s.lock }()
	all := s.state.Segments.Segments
	if len(all) <= n {
		return 0
	}
	return all[len(all)-n].BaseIndex
}
