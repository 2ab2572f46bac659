package engine

// A compaction needs space before it frees any. It can be repeated later, whereas a log that cannot be written stops
// the voter. So compactions leave the last free space alone, and a compaction without room is no failure of the disk.

import (
	"errors"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yr/pkg/yr"
)

var errNoRoomToCompact = errors.New("the disk has no room for a compaction")

const (
	// compactionCategory is Pebble's name for the output files of compactions.
	compactionCategory vfs.DiskWriteCategory = "pebble-compaction"

	// compactionFloor is the free space below which a compaction begins no further file.
	compactionFloor = 8 << 20
	// maxSublevels flushes may wait for a compaction before writes wait too.
	maxSublevels = 12

	// A compaction waits roomAttempts times roomPause for a snapshot to release files. Pebble retries without a pause.
	roomAttempts = 20
	roomPause    = 50 * time.Millisecond
)

// compactionFS is the file system of the tables.
type compactionFS struct {
	vfs.FS
	hasRoom func() bool
}

func (fs compactionFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if category != compactionCategory {
		return fs.FS.Create(name, category)
	}
	for attempt := 0; !fs.hasRoom(); attempt++ {
		if attempt == roomAttempts {
			return nil, errNoRoomToCompact
		}
		time.Sleep(roomPause)
	}
	f, err := fs.FS.Create(name, category)
	if err != nil {
		return nil, compactionError(err)
	}
	return compactionFile{f}, nil
}

// compactionFile is deleted by Pebble after any error.
type compactionFile struct{ vfs.File }

func (f compactionFile) Write(p []byte) (int, error) {
	n, err := f.File.Write(p)
	return n, compactionError(err)
}

func (f compactionFile) Sync() error     { return compactionError(f.File.Sync()) }
func (f compactionFile) SyncData() error { return compactionError(f.File.SyncData()) }

func compactionError(err error) error {
	if err != nil && yr.CodeOf(diskError("compact", err)) == yr.DiskFull {
		time.Sleep(roomPause)
		return errNoRoomToCompact
	}
	return err
}

// hasRoomToCompact also asks for the files that only the snapshot keeps, if there is no room.
func (f *fsm) hasRoomToCompact() bool {
	if f.capacity().free >= compactionFloor {
		return true
	}
	notify(f.superseded)
	return false
}

// awaitCompactions slows writes down to the speed of compactions. Pebble's own limit is not used, because it would also
// stop deletions while compactions have no room.
func (f *fsm) awaitCompactions() {
	for !f.compactionsFail.Load() && f.tableStats().sublevels > maxSublevels {
		time.Sleep(10 * time.Millisecond)
	}
}
