package durable

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"yr/pkg/disk"
)

// Backup writes the whole group, as of one revision, with its large values. Any
// voter can do it; only the leader's includes everything that was acknowledged
// before the call. begin is told the length of the backup, and returns where it goes.
func (g *Group) Backup(ctx context.Context, begin func(size int64) (io.Writer, error)) error {
	g.upkeep.Lock()
	defer g.upkeep.Unlock()
	defer g.blobs.freeze()()
	dir := filepath.Join(g.options.Dir, "backup")
	if err := os.RemoveAll(dir); err != nil {
		return diskError("back up", err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	if err := g.checkpointForBackup(dir); err != nil {
		return err
	}
	linked, err := filepath.Glob(filepath.Join(dir, "*"+tableSuffix))
	if err != nil {
		return err
	}
	m, values, err := g.prune(ctx, dir)
	if damage := g.verifyLinked(linked); damage != nil {
		g.failIfDamaged(damage)
		return diskError("back up", damage)
	}
	if err != nil {
		return err
	}
	h := headerOf(g.options.Group, m)
	if err := h.add(tablesPart, dir, anyFile); err != nil {
		return diskError("back up", err)
	}
	for _, of := range values {
		if !g.blobs.intact(of) {
			if _, err := g.large(ctx, of); err != nil { // fetches it from another voter
				return err
			}
		}
	}
	needed := make(map[string]bool, len(values))
	for _, of := range values {
		needed[of.String()] = true
	}
	if err := h.add(blobsPart, g.blobs.dir, func(name string) bool { return needed[name] }); err != nil {
		return diskError("back up", err)
	}
	size, err := h.size()
	if err != nil {
		return err
	}
	w, err := begin(size)
	if err != nil {
		return err
	}
	if err := writeStream(writerOf{ctx, w}, &h); err != nil {
		return diskError("back up", err)
	}
	return nil
}

// verifyLinked verifies the files of a checkpoint that pruning has left. Pebble has verified those that it rewrote.
func (g *Group) verifyLinked(paths []string) error {
	for _, path := range paths {
		err := verifyTableFile(path)
		if damage := (*disk.DamageError)(nil); errors.As(err, &damage) {
			damage.Path = filepath.Join(g.fsm.tables(), filepath.Base(path))
		}
		if err != nil && !missing(err) {
			return err
		}
	}
	return nil
}

// unsyncedFS holds a checkpoint that is deleted after its use, and so need not reach the disk.
type unsyncedFS struct{ vfs.FS }

func (fs unsyncedFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := fs.FS.Create(name, category)
	if err != nil {
		return nil, err
	}
	return unsyncedFile{f}, nil
}

type unsyncedFile struct{ vfs.File }

func (unsyncedFile) Sync() error                { return nil }
func (unsyncedFile) SyncData() error            { return nil }
func (unsyncedFile) SyncTo(int64) (bool, error) { return true, nil }

// intact reports whether a large value is on this disk as it was written.
func (b *blobs) intact(of sum) bool {
	f, err := os.Open(b.path(of))
	if err != nil {
		return false
	}
	defer f.Close()
	hash := sha256.New()
	_, err = io.Copy(hash, f)
	return err == nil && sum(hash.Sum(nil)) == of
}

// checkpointForBackup links the tables as they are into dir.
func (g *Group) checkpointForBackup(dir string) error {
	done, err := g.fsm.view()
	if err != nil {
		return err
	}
	defer done()
	if err := g.fsm.flush(); err != nil {
		return err
	}
	if err := g.fsm.m.db.Checkpoint(dir); err != nil {
		return diskError("back up", err)
	}
	return nil
}

// prune takes the past out of a checkpoint: a restore has no use for it, and what was replaced or deleted may
// be secret. It returns where the tables are, and the large values of their records.
func (g *Group) prune(ctx context.Context, dir string) (m meta, values []sum, err error) {
	ctx, fail := context.WithCancelCause(ctx) // Pebble repeats a compaction that fails, for ever
	defer fail(nil)
	db, err := openTables(dir, tableOptions{fs: unsyncedFS{vfs.Default}, memTable: memTableBytes, broken: fail})
	if err != nil {
		return m, nil, diskError("open tables", err)
	}
	defer func() {
		if e := db.Close(); err == nil {
			err = e
		}
	}()
	if m, _, err = load(db, g.fsm.m.keys.meta(), decodeMeta); err != nil {
		return m, nil, err
	}
	lower, upper := g.fsm.m.keys.bounds(tableHistory)
	if err = db.DeleteRange(lower, upper, pebble.NoSync); err == nil {
		err = flushUnlessDone(ctx, db)
	}
	if err == nil {
		err = db.Compact(ctx, []byte{0}, bytes.Repeat([]byte{0xff}, len(upper)), false)
	}
	if err = cmp.Or(context.Cause(ctx), err); err != nil {
		return m, nil, diskError("back up", err)
	}
	err = newMachine(db, g.options.Group).blobs(db, func(of sum, _ blobState) error {
		values = append(values, of)
		return nil
	})
	return m, values, err
}

func flushUnlessDone(ctx context.Context, db *pebble.DB) error {
	flushed, err := db.AsyncFlush()
	if err != nil {
		return err
	}
	select {
	case <-flushed:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// writerOf is a writer that ends with a context.
type writerOf struct {
	ctx context.Context
	w   io.Writer
}

func (w writerOf) Write(p []byte) (int, error) {
	if err := w.ctx.Err(); err != nil {
		return 0, err
	}
	return w.w.Write(p)
}
