package secondlevel

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"yr/pkg/disk"
	"yr/pkg/yr"
)

// directory is a shelf that all nodes have mounted at some path:
//
//	<slot>/<name>/<version>    whole and synced, never changed
//	<slot>/<name>/.<random>    being written, or left by a crash
type directory struct {
	path    string
	known   [yr.Slots]atomic.Bool               // slots whose directory is there for good
	readDir func(string) ([]fs.DirEntry, error) // os.ReadDir, unless a test writes during a listing
}

// staleAfter is when a file that is still being written was left by a crash. It is far
// longer than any write, and than clocks of nodes differ.
const staleAfter = time.Hour

func (d *directory) slot(slot yr.Slot) string { return filepath.Join(d.path, slotName(slot)) }

func (d *directory) name(slot yr.Slot, name string) string { return filepath.Join(d.slot(slot), name) }

func (d *directory) file(slot yr.Slot, name string, version uint64) string {
	return filepath.Join(d.name(slot, name), versionName(version))
}

func (d *directory) write(ctx context.Context, slot yr.Slot, name string, version uint64, from *io.SectionReader) error {
	written, err := d.draft(ctx, slot, name, from)
	if err != nil {
		return err
	}
	return written.publish(version, nil)
}

// draft is a file that is synced and has no version's name yet.
type draft struct{ path string }

func (d *directory) draft(ctx context.Context, slot yr.Slot, name string, from *io.SectionReader) (*draft, error) {
	f, err := d.create(slot, name)
	if err != nil {
		return nil, err
	}
	written := &draft{f.Name()}
	if err := syncClose(f, copyAll(ctx, f, from)); err != nil {
		written.Discard()
		return nil, err
	}
	return written, nil
}

// publish makes the draft a version. head, unless it is nil, replaces one of the same length.
func (d *draft) publish(version uint64, head []byte) (err error) {
	if head != nil {
		var f *os.File
		if f, err = os.OpenFile(d.path, os.O_WRONLY, 0); err == nil {
			_, err = f.Write(head)
			err = syncClose(f, err)
		}
	}
	dir := filepath.Dir(d.path)
	if err == nil {
		err = os.Rename(d.path, filepath.Join(dir, versionName(version)))
	}
	if err != nil {
		d.Discard()
		return err
	}
	if err := disk.SyncDir(dir); err != nil {
		return err
	}
	return disk.SyncDir(filepath.Dir(dir)) // costs nothing unless the name is new
}

func (d *draft) Discard() { _ = os.Remove(d.path) }

// syncClose closes a file, which is synced first unless writing it has failed.
func syncClose(f *os.File, err error) error {
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// create makes the file to write to, and the directories that it needs.
func (d *directory) create(slot yr.Slot, name string) (*os.File, error) {
	if !d.known[slot].Load() {
		if err := os.Mkdir(d.slot(slot), 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
			return nil, err
		}
		if err := disk.SyncDir(d.path); err != nil {
			return nil, err
		}
		d.known[slot].Store(true)
	}
	dir := d.name(slot, name)
	path := filepath.Join(dir, fmt.Sprintf(".%016x", rand.Uint64())) //nolint:gosec // not a secret
	for try := 0; ; try++ {
		f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if !errors.Is(err, fs.ErrNotExist) || try > 100 {
			return f, err
		}
		if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
			return nil, err // a deletion may take it away again before there is a file in it
		}
	}
}

// buffers are for copying: nearly every value fits.
var buffers = sync.Pool{New: func() any { return new([256 << 10]byte) }}

func copyAll(ctx context.Context, to io.Writer, from *io.SectionReader) error {
	b, _ := buffers.Get().(*[256 << 10]byte)
	defer buffers.Put(b)
	for {
		if err := ctx.Err(); err != nil {
			return err
		}
		n, err := io.ReadFull(from, b[:])
		if _, failure := to.Write(b[:n]); failure != nil {
			return failure
		}
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

func (d *directory) open(_ context.Context, slot yr.Slot, name string, version uint64, _ int64) (kept, error) {
	f, err := os.Open(d.file(slot, name, version))
	if err != nil {
		return nil, err // not a nil *os.File in an interface
	}
	return f, nil
}

// list repeats a listing that may be incomplete. Reading a directory is not atomic, so it can miss both a version that
// is added meanwhile and the one which that version replaces. Versions are removed in ascending order, so no later one
// has been removed if the last one listed still exists.
func (d *directory) list(ctx context.Context, slot yr.Slot, name string) ([]uint64, error) {
	dir := d.name(slot, name)
	for range mostTries {
		found, err := d.listOnce(dir)
		isComplete := false
		if err == nil && len(found) == 0 {
			found, isComplete, err = d.listUnchanged(ctx, dir)
		}
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil, nil
		case err != nil || isComplete:
			return found, err
		case len(found) == 0:
			continue
		}
		if _, err := os.Lstat(d.file(slot, name, found[len(found)-1])); !errors.Is(err, fs.ErrNotExist) {
			return found, err
		}
	}
	return nil, errKeepsChanging
}

// Two changes of a directory that are this far apart get different times of modification.
const (
	fineTimeStep   = 20 * time.Millisecond // twice the longest tick of Linux
	coarseTimeStep = 2 * time.Second       // for a file system that stores whole seconds
)

// listUnchanged also reports whether the directory has stayed the same during the listing.
func (d *directory) listUnchanged(ctx context.Context, dir string) (found []uint64, isUnchanged bool, err error) {
	before, err := os.Stat(dir)
	if err != nil {
		return nil, false, err
	}
	step := fineTimeStep
	if before.ModTime().Nanosecond() == 0 {
		step = coarseTimeStep
	}
	select {
	case <-time.After(step):
	case <-ctx.Done():
		return nil, false, ctx.Err()
	}
	if found, err = d.listOnce(dir); err != nil {
		return nil, false, err
	}
	after, err := os.Stat(dir)
	return found, err == nil && after.ModTime().Equal(before.ModTime()), err
}

func (d *directory) listOnce(dir string) ([]uint64, error) {
	entries, err := d.readDir(dir) // sorted, and so are versions
	var found []uint64
	for _, e := range entries {
		if version, ok := parseVersion(e.Name()); ok {
			found = append(found, version)
		} else if strings.HasPrefix(e.Name(), ".") {
			removeStale(filepath.Join(dir, e.Name()), e)
		}
	}
	return found, err
}

func removeStale(path string, e fs.DirEntry) {
	if info, err := e.Info(); err == nil && time.Since(info.ModTime()) > staleAfter {
		_ = os.Remove(path)
	}
}

func (d *directory) remove(_ context.Context, slot yr.Slot, name string, versions []uint64, all bool) error {
	for _, version := range versions {
		if err := os.Remove(d.file(slot, name, version)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if !all {
		return nil
	}
	dir := d.name(slot, name)
	if os.Remove(dir) == nil {
		return disk.SyncDir(d.slot(slot))
	}
	return disk.SyncDir(dir) // something was written meanwhile
}

func (d *directory) all(ctx context.Context, first, last yr.Slot, f func(slot yr.Slot, name string, versions []uint64)) error {
	if first == last {
		if _, err := os.Stat(d.path); err != nil {
			return err
		}
		return d.names(ctx, first, f)
	}
	slots, err := os.ReadDir(d.path)
	if err != nil {
		return err
	}
	for _, e := range slots {
		slot, ok := parseSlot(e.Name())
		if !ok || slot < first || slot > last {
			continue
		}
		if err := d.names(ctx, slot, f); err != nil {
			return err
		}
	}
	return nil
}

func (d *directory) names(ctx context.Context, slot yr.Slot, f func(slot yr.Slot, name string, versions []uint64)) error {
	entries, err := os.ReadDir(d.slot(slot))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	group, inner := errgroup.WithContext(ctx)
	group.SetLimit(loaders)
	for _, e := range entries {
		if inner.Err() != nil {
			break
		}
		group.Go(func() error {
			found, err := d.list(inner, slot, e.Name())
			if err != nil {
				return err
			}
			if len(found) == 0 {
				_ = os.Remove(d.name(slot, e.Name())) // left by a crash, and empty, or it stays
			}
			f(slot, e.Name(), found)
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	return ctx.Err()
}
