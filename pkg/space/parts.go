package space

// The sizes of the directories on a disk. Walking them can take long, so it happens on demand and in the background.

import (
	"cmp"
	"context"
	"io/fs"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"yr/pkg/yr"
)

const (
	// otherFiles is the kind of everything outside Options.Parts.
	otherFiles = "other files"
	// walkWait is how long after the start of a walk callers wait for it. Later they get the previous sizes.
	walkWait = 250 * time.Millisecond
	// The next walk starts no sooner than after this many times the duration of the last one.
	walkPauseFactor = 100
	// blockBytes is the unit of Stat_t.Blocks.
	blockBytes = 512
)

// partSizes caches the result of the last walk.
type partSizes struct {
	mu       sync.Mutex
	sizes    []yr.DiskPart
	expires  time.Time
	waitOver <-chan struct{}    // closed when the newest walk has ended or is overdue
	abort    context.CancelFunc // nil unless a walk runs
	closed   bool
	walking  sync.WaitGroup
}

// Detailed is like Status, with the parts.
func (d *Disk) Detailed() yr.Disk {
	if waitOver := d.startWalk(); waitOver != nil {
		<-waitOver
	}
	status := d.Status()
	d.parts.mu.Lock()
	defer d.parts.mu.Unlock()
	status.Parts = d.parts.sizes
	return status
}

// startWalk starts a walk if the sizes have expired.
func (d *Disk) startWalk() (waitOver <-chan struct{}) {
	p, begun := &d.parts, time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || p.abort != nil || begun.Before(p.expires) {
		return p.waitOver
	}
	ctx, abort := context.WithCancel(context.Background())
	wait, endWait := context.WithTimeout(ctx, walkWait)
	p.abort, p.waitOver = abort, wait.Done()
	p.walking.Go(func() {
		defer endWait()
		sizes := d.walk(ctx)
		p.mu.Lock()
		defer p.mu.Unlock()
		p.sizes, p.abort = sizes, nil
		p.expires = time.Now().Add(max(measureInterval, walkPauseFactor*time.Since(begun)))
	})
	return p.waitOver
}

func (p *partSizes) close() {
	p.mu.Lock()
	p.closed = true
	if p.abort != nil {
		p.abort()
	}
	p.mu.Unlock()
	p.walking.Wait()
}

func (d *Disk) walk(ctx context.Context) (parts []yr.DiskPart) {
	status := d.Measure()
	rest := status.Total - status.Free
	for kind, dir := range d.opt.Parts {
		if d.For(dir) != nil {
			size := SizeOf(ctx, dir)
			parts = append(parts, yr.DiskPart{Kind: kind, Bytes: size})
			rest -= size
		}
	}
	parts = append(parts, yr.DiskPart{Kind: otherFiles, Bytes: rest})
	slices.SortFunc(parts, func(a, b yr.DiskPart) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Kind, b.Kind))
	})
	return slices.DeleteFunc(parts, func(p yr.DiskPart) bool { return p.Bytes <= 0 })
}

// SizeOf returns the space that the files under path take. Hard links count once, and unreadable files not at all.
func SizeOf(ctx context.Context, path string) (size int64) {
	linked := map[uint64]bool{} // by inode
	_ = filepath.WalkDir(path, func(name string, entry fs.DirEntry, err error) error {
		var info syscall.Stat_t
		if err == nil && !entry.IsDir() && syscall.Lstat(name, &info) == nil && !linked[info.Ino] {
			size += info.Blocks * blockBytes
			if info.Nlink > 1 {
				linked[info.Ino] = true
			}
		}
		return ctx.Err()
	})
	return size
}
