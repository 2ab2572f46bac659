package engine

// Raft and Pebble cannot continue after a failed write. So when another program has filled the disk, their writes do
// not fail: they take space from the ballast, and when that is used up they wait. A failed sync is never retried.

import (
	"context"
	"fmt"
	"io"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft-wal/types"

	"yr/pkg/retry"
	"yr/pkg/space"
)

// spaceRetryDelay is the time between two attempts of a write that waits for space.
const spaceRetryDelay = 200 * time.Millisecond

// checkSpace is for large values and received snapshots, whose writes may fail. They leave a quarter of the reserve
// to the log and the tables. New data is refused earlier, by the Budget.
func checkSpace(disk *space.Disk, size int64) error {
	if disk == nil {
		return nil
	}
	if d := disk.Measure(); d.Total > 0 && d.Free-size < d.Reserve/4 {
		return fmt.Errorf("%w: %s", syscall.ENOSPC, space.Describe(d))
	}
	return nil
}

// spaceRetrier repeats writes that fail for lack of space. A nil *spaceRetrier tries once.
type spaceRetrier struct {
	disk    *space.Disk
	ctx     context.Context //nolint:containedctx // the voter's lifetime
	opened  *atomic.Bool    // until it is set, writes fail instead of waiting, so that a start does not hang
	waiting atomic.Int32    // the number of writes that wait
}

func (g *Group) newSpaceRetrier() *spaceRetrier {
	if g.options.Space == nil {
		return nil
	}
	return &spaceRetrier{disk: g.options.Space, ctx: g.life, opened: &g.opened}
}

func (r *spaceRetrier) do(write func() error) error {
	err := write()
	if r == nil || !space.IsExhausted(err) {
		return err
	}
	r.waiting.Add(1)
	defer r.waiting.Add(-1)
	for space.IsExhausted(err) && r.awaitSpace() {
		err = write()
	}
	return err
}

// awaitSpace reports whether another attempt is due.
func (r *spaceRetrier) awaitSpace() bool {
	if r.disk.Release() {
		return true
	}
	return r.opened.Load() && retry.Sleep(r.ctx, spaceRetryDelay)
}

func (r *spaceRetrier) isWaiting() bool { return r != nil && r.waiting.Load() > 0 }

// write continues after the bytes that a failed attempt has written.
func (r *spaceRetrier) write(w io.Writer, p []byte) (written int, err error) {
	err = r.do(func() error {
		n, err := w.Write(p[written:])
		written += n
		return err
	})
	return written, err
}

// retryingLog is the file system of the log.
type retryingLog struct {
	types.VFS
	retrier *spaceRetrier
}

func (l retryingLog) Create(dir, name string, size uint64) (f types.WritableFile, err error) {
	err = l.retrier.do(func() error {
		f, err = l.VFS.Create(dir, name, size)
		if space.IsExhausted(err) {
			_ = l.Delete(dir, name) // the file may exist without its space
		}
		return err
	})
	return retryingSegment{f, l.retrier}, err
}

func (l retryingLog) OpenWriter(dir, name string) (types.WritableFile, error) {
	f, err := l.VFS.OpenWriter(dir, name)
	return retryingSegment{f, l.retrier}, err
}

type retryingSegment struct {
	types.WritableFile
	retrier *spaceRetrier
}

func (f retryingSegment) WriteAt(p []byte, offset int64) (n int, err error) {
	err = f.retrier.do(func() error {
		n, err = f.WritableFile.WriteAt(p, offset)
		return err
	})
	return n, err
}

// retryingTables is the file system of the tables.
type retryingTables struct {
	vfs.FS
	retrier *spaceRetrier
}

func (t retryingTables) Create(name string, category vfs.DiskWriteCategory) (f vfs.File, err error) {
	if category == compactionCategory { // a compaction may fail, which frees what it has written
		return t.FS.Create(name, category)
	}
	err = t.retrier.do(func() error {
		f, err = t.FS.Create(name, category)
		return err
	})
	if err != nil {
		return nil, err
	}
	return retryingTable{f, t.retrier}, nil
}

func (t retryingTables) MkdirAll(dir string, mode os.FileMode) error {
	return t.retrier.do(func() error { return t.FS.MkdirAll(dir, mode) })
}

func (t retryingTables) Rename(from, to string) error {
	return t.retrier.do(func() error { return t.FS.Rename(from, to) })
}

func (t retryingTables) Unwrap() vfs.FS { return t.FS }

type retryingTable struct {
	vfs.File
	retrier *spaceRetrier
}

func (f retryingTable) Write(p []byte) (int, error) { return f.retrier.write(f.File, p) }
