package engine

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"yr/pkg/disk"
	"yr/pkg/space"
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
	if err := os.Mkdir(dir, 0o700); err != nil {
		return diskError("back up", err)
	}
	checkpoint, tables := filepath.Join(dir, "checkpoint"), filepath.Join(dir, "tables")
	if err := g.checkpointForBackup(checkpoint); err != nil {
		return err
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	exported := &tableWriter{dir: tables, path: filepath.Join(dir, "next"+tableSuffix), keys: g.fsm.m.keys}
	exported.transient = !g.options.Space.Fits(space.SizeOf(ctx, checkpoint))
	var m meta
	var values []sum
	var err error
	exported.from, err = openTables(checkpoint, tableOptions{fs: vfs.Default, memTable: memTableBytes, readOnly: true, broken: fail})
	if err == nil {
		defer func() { _ = exported.from.Close() }()
		m, values, err = g.export(ctx, exported)
	}
	err = cmp.Or(context.Cause(ctx), err) // the cause names the damaged file
	if damage := (*disk.DamageError)(nil); errors.As(err, &damage) {
		damage.Path = strings.Replace(damage.Path, checkpoint, g.fsm.tables(), 1) // the checkpoint has links to these files
		g.fail(damage)
	}
	if err != nil {
		return diskError("back up", err)
	}
	h := headerOf(g.options.Group, m)
	if err := h.add(tablesPart, tables, anyFile); err != nil {
		return diskError("back up", err)
	}
	h.Files = append(h.Files, exported.dropped...)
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

// unsyncedFS holds tables that are deleted after their use, and so need not reach the disk.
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

// exportBytes is the size of the table files of a backup.
const exportBytes = 32 << 20

// export copies a checkpoint into new tables, in one pass that verifies each block. It leaves the past out: a restore
// has no use for it, and what was replaced or deleted may be secret. It returns where the tables are, and the large
// values of their records.
func (g *Group) export(ctx context.Context, w *tableWriter) (m meta, values []sum, err error) {
	w.db, err = openTables(w.dir, tableOptions{fs: unsyncedFS{vfs.Default}, memTable: memTableBytes, writeOnly: true})
	if err != nil {
		return m, nil, err
	}
	defer func() { err = errors.Join(err, w.db.Close()) }()

	from := w.from
	err = scanExported(from, w.keys, nil, func(key, value []byte) (bool, error) {
		return true, cmp.Or(ctx.Err(), w.add(ctx, key, value))
	})
	if err := errors.Join(err, w.finish(ctx)); err != nil {
		return m, nil, err
	}
	if m, _, err = load(from, g.fsm.m.keys.meta(), decodeMeta); err != nil {
		return m, nil, err
	}
	err = newMachine(from, g.options.Group).blobs(from, func(of sum, _ blobState) error {
		values = append(values, of)
		return nil
	})
	return m, values, err
}

// tableWriter adds keys in ascending order to an empty database, as whole files.
type tableWriter struct {
	from *pebble.DB // the checkpoint
	keys keyspace
	db   *pebble.DB
	dir  string // of db

	path  string          // of file
	file  *sstable.Writer // nil between two files
	first []byte          // the first key in file
	count int             // of the keys in file

	transient bool         // the disk has no space for the files; see backupspace.go
	dropped   []streamFile // the files that were deleted for that reason
}

func (w *tableWriter) add(ctx context.Context, key, value []byte) error {
	if w.file == nil {
		f, err := unsyncedFS{vfs.Default}.Create(w.path, vfs.WriteCategoryUnspecified)
		if err != nil {
			return err
		}
		w.file = sstable.NewWriter(objstorageprovider.NewFileWritable(f), exportOptions(w.db.TableFormat()))
		w.first, w.count = slices.Clone(key), 0
	}
	w.count++
	limit := uint64(exportBytes)
	if w.transient {
		limit = transientTableBytes
	}
	if err := w.file.Set(key, value); err != nil || w.file.Raw().EstimatedSize() < limit {
		return err
	}
	return w.finish(ctx)
}

func (w *tableWriter) finish(ctx context.Context) error {
	file := w.file
	if w.file = nil; file == nil {
		return nil
	}
	if err := file.Close(); err != nil {
		return err
	}
	if err := w.db.Ingest(ctx, []string{w.path}); err != nil || !w.transient {
		return err
	}
	return w.dropTable()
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
