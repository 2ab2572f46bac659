// Package space watches the free space of the disk that holds a node's data directory, and keeps a reserve on it.
//
// Writers stop in this order as the disk fills:
//
//	below 1.5 reserves   files that are not records: spilled objects, images, containers, environments, logs, streams
//	below 1 reserve      writes that add records
//	at 0                 nothing: deletions and the cluster's bookkeeping continue in the space of the ballast file
//
// master/storage/DESIGN.md explains why.
package space

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"yr/pkg/disk"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

const (
	// Automatic selects the default for Options.Reserve.
	Automatic = -1
	// defaultReserve does not grow with the disk, because a large disk that is 95 % full still has plenty of space.
	defaultReserve = 512 << 20

	// The free space is measured after this time, or after this many bytes were admitted.
	measureInterval = time.Second
	measureBytes    = 1 << 20

	// WatchInterval is the time between two measurements while another process writes.
	WatchInterval = 200 * time.Millisecond
)

// Options configure a Disk.
type Options struct {
	Node    yr.Node
	Dir     string            // the data directory
	Reserve int64             // in bytes, or Automatic
	Ballast bool              // keep a ballast file in Dir
	Parts   map[string]string // the directory of each kind of files, for reports
	// Growing names a file whose writer cannot retry. Blocks are allocated ahead of its end. It may be empty.
	Growing string
	// Measure replaces statfs in simulations. It may be nil.
	Measure func() (free, total int64)
}

// Disk is safe for concurrent use. A nil *Disk is never full.
type Disk struct {
	opt Options

	free, total atomic.Int64 // as last measured; total is 0 if the file system reports no size
	admitted    atomic.Int64 // bytes since then
	parts       partSizes

	stop    context.CancelFunc
	running sync.WaitGroup
}

// New makes a closed Disk.
func New(o Options) *Disk {
	if o.Measure == nil {
		o.Measure = func() (int64, int64) { return disk.Space(o.Dir) }
	}
	return &Disk{opt: o, stop: func() {}}
}

// Open starts watching. On a full disk it first releases ballast, so that the node can start.
func (d *Disk) Open(context.Context) error {
	ctx, stop := context.WithCancel(context.Background())
	d.stop = stop
	if d.opt.Ballast {
		ReleaseForStart(d.opt.Dir)
	}
	d.maintain()
	d.running.Go(func() {
		for retry.SleepUntilTick(ctx, measureInterval) {
			d.maintain()
		}
	})
	return nil
}

// Close stops watching. The ballast stays for the next start.
func (d *Disk) Close(ctx context.Context) error {
	d.stop()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		d.running.Wait()
		d.parts.close()
	}()
	select {
	case <-ended:
	case <-ctx.Done(): // the disk may hang
	}
	return nil
}

func (d *Disk) maintain() {
	if d.opt.Ballast {
		ReleaseIfExhausted(d.opt.Dir)
		growBallast(d.opt.Dir)
		if ballastSize(d.opt.Dir) > 0 {
			allocateAhead(d.opt.Growing)
		}
	}
	d.Measure()
}

// Measure asks the file system, and returns the new status.
func (d *Disk) Measure() yr.Disk {
	d.admitted.Store(0)
	free, total := d.opt.Measure()
	d.free.Store(free)
	d.total.Store(total)
	return d.Status()
}

// Status returns the last measurement, without parts. It does not touch the disk.
func (d *Disk) Status() yr.Disk {
	return yr.Disk{Node: d.opt.Node, Path: d.opt.Dir, Total: d.total.Load(), Free: d.free.Load(), Reserve: d.reserve()}
}

func (d *Disk) reserve() int64 {
	if total := d.total.Load(); d.opt.Reserve == Automatic || total == 0 {
		return min(defaultReserve, total/4)
	}
	return d.opt.Reserve
}

// For returns d if path is on its file system, and nil otherwise. The path need not exist.
func (d *Disk) For(path string) *Disk {
	if d == nil || !disk.SameFileSystem(d.opt.Dir, path) {
		return nil
	}
	return d
}

// Fits reports whether size more bytes of records leave the reserve free.
//
// hot: every write that adds records.
func (d *Disk) Fits(size int64) bool { return d == nil || d.leaves(size, d.reserve()) }

// Full reports whether less than the reserve is free.
func (d *Disk) Full() bool { return !d.Fits(0) }

// AdmitFiles returns an error with the code DiskFull unless there is space for size more bytes of files other than
// records. The error wraps ENOSPC.
func (d *Disk) AdmitFiles(size int64) error {
	if d == nil || d.leaves(size, d.FilesLimit()) {
		return nil
	}
	status := d.Detailed()
	return &yr.Error{Op: "disk", Code: yr.DiskFull, Err: syscall.ENOSPC, Msg: fmt.Sprintf(
		"%s. The last %s are only for records; delete data, or enlarge the disk",
		Describe(status), yr.FormatBytes(d.FilesLimit()))}
}

// Low reports whether files other than records were refused at the last measurement. It does not touch the disk.
func (d *Disk) Low() bool { return d != nil && d.free.Load() < d.FilesLimit() }

// FilesLimit returns the free space below which files other than records are refused.
func (d *Disk) FilesLimit() int64 {
	if d == nil {
		return 0
	}
	return d.reserve() * 3 / 2
}

// Guard runs a writer that cannot ask before each write, such as another process. When the disk becomes low, it
// cancels the writer's context and returns the error of AdmitFiles.
func (d *Disk) Guard(ctx context.Context, write func(context.Context) error) error {
	if d.FilesLimit() == 0 {
		return write(ctx)
	}
	if err := d.AdmitFiles(measureBytes); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	refusal := make(chan error, 1)
	go func() {
		defer cancel()
		var err error
		for err == nil && retry.Sleep(ctx, WatchInterval) {
			err = d.AdmitFiles(measureBytes)
		}
		refusal <- err
	}()
	err := write(ctx)
	cancel()
	if refused := <-refusal; refused != nil && err != nil {
		return refused
	}
	return err
}

// leaves reports whether floor bytes stay free after a write of size bytes. A refusal is always freshly measured.
func (d *Disk) leaves(size, floor int64) bool {
	if floor == 0 {
		return true
	}
	if admitted := d.admitted.Add(size); admitted < measureBytes && d.free.Load()-admitted >= floor {
		return true
	}
	if d.Measure().Free-size < floor {
		return false
	}
	d.admitted.Add(size)
	return true
}

// Describe names a disk, its free space and its largest parts.
func Describe(d yr.Disk) string {
	text := fmt.Sprintf("the disk of %s on node %s has %s of %s free",
		d.Path, d.Node, yr.FormatBytes(d.Free), yr.FormatBytes(d.Total))
	if len(d.Parts) == 0 {
		return text
	}
	return text + " (used by " + ListParts(d.Parts[:min(len(d.Parts), 3)]) + ")"
}

// ListParts formats parts as "records 2GiB, logs 5MiB".
func ListParts(parts []yr.DiskPart) string {
	texts := make([]string, len(parts))
	for i, p := range parts {
		texts[i] = p.Kind + " " + yr.FormatBytes(p.Bytes)
	}
	return strings.Join(texts, ", ")
}

// IsExhausted reports whether the file system has refused a write for lack of space.
func IsExhausted(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}
