package applications

// Unpacks the lasting folders that `yr restore` has left in the data directory, and binds their applications to this
// node. Every step may be repeated after a crash.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"yr/pkg/backupset"
	"yr/pkg/datadir"
	"yr/pkg/filetree"
	"yr/pkg/yr"
)

func (f *Folders) restoredDir() string { return filepath.Join(f.DataDir, datadir.RestoredDir) }

// restoredIndex returns nil if no restore is unfinished.
func (f *Folders) restoredIndex() (index *backupset.Index, _ error) {
	file, err := os.Open(filepath.Join(f.restoredDir(), backupset.IndexEntry))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, os.RemoveAll(f.restoredDir())
	}
	if err == nil {
		defer file.Close()
		index, err = backupset.DecodeIndex(file)
	}
	return index, yr.Wrap("read the index in "+f.restoredDir(), yr.DiskFailed, err)
}

// FinishRestore does nothing unless a backup was restored. It passes to warn what the operator has to know. After an
// error, the next call continues with the applications that failed.
func (a *Applications) FinishRestore(ctx context.Context, warn func(string)) error {
	f := a.opt.Folders
	index, err := f.restoredIndex()
	if index == nil || err != nil {
		return err
	}
	all, err := a.store.lastingFolders(ctx)
	for _, l := range all {
		copied := index.Find(l.Tenant, l.Name)
		copied.Tenant, copied.Name = l.Tenant, l.Name
		warnf := func(format string, args ...any) { warn(copied.String() + ": " + fmt.Sprintf(format, args...)) }
		if failure := a.restore(ctx, l, copied, warnf); failure != nil {
			err = errors.Join(err, fmt.Errorf("%v: %w", copied, failure))
		} else {
			f.restoring.Delete(l.ID)
		}
	}
	if err != nil {
		return err
	}
	f.restoring.Clear()
	return errors.Join(os.Remove(filepath.Join(f.restoredDir(), backupset.IndexEntry)), os.RemoveAll(f.restoredDir()))
}

func (a *Applications) restore(ctx context.Context, l lastingFolders, copied backupset.Application, warnf func(string, ...any)) error {
	f, self := a.opt.Folders, a.opt.Member.Node
	done := "done+" + string(l.Tenant) + "+" + l.Name
	if _, err := os.Stat(filepath.Join(f.restoredDir(), done)); err == nil {
		return nil
	}
	switch {
	case !copied.Taken.IsZero():
		if err := f.unpack(ctx, l, copied, warnf); err != nil {
			return err
		}
		if err := a.withLock(ctx, l.ID, func(_ context.Context, c *change) error { return c.bind(self) }); err != nil {
			return err
		}
	case l.node != self:
		warnf("its lasting folders were not restored, so it is down until node %s joins. Or use `yr apps restore`, "+
			"or copy the files to %s, and run `%s --no-copy`", l.node, f.workingDir(l.ID), l.relocateCommand(self))
	case f.lacks(l.ID):
		warnf("its lasting folders were not restored, so it is down until you use `yr apps restore`, "+
			"or copy the files to %s", f.workingDir(l.ID))
	}
	return backupset.Directory(f.restoredDir()).PutBytes(ctx, done, nil)
}

// unpack keeps the files that this node has, unless the backup's are newer. They may have outlived damaged records.
func (f *Folders) unpack(ctx context.Context, l lastingFolders, copied backupset.Application, warnf func(string, ...any)) error {
	keys, err := f.Keys(ctx)
	if err != nil {
		return err
	}
	return f.withStaging(l.ID, func(target *filetree.Target) error {
		if err := copied.Extract(ctx, backupset.Directory(f.restoredDir()), keys, target.Extract); err != nil {
			return err
		}
		if err := target.Finish(); err != nil {
			return err
		}
		if f.hasFilesSince(l, l.lastWrite(target.Root)) {
			suffix := asideSuffix("from-backup")
			warnf("it keeps the files in %s, which are not older than the backup's. Those are in %[1]s%s", f.workingDir(l.ID), suffix)
			return f.install(l.ID, target.Root, l.Name+suffix)
		}
		aside, err := f.replace(l.ID, target.Root)
		if aside != "" {
			warnf("the backup's files have replaced older ones, which are now in %s", aside)
		}
		return err
	})
}

func (f *Folders) hasFilesSince(l lastingFolders, since time.Time) bool {
	parent, err := f.openParent(l.ID)
	if err != nil {
		return false
	}
	defer parent.Close()
	return !f.lacks(l.ID) && !l.lastWrite(parent).Before(since)
}

// lastWrite returns the time of the newest lasting file below the parent of a working directory, or zero without any.
func (l lastingFolders) lastWrite(parent *os.Root) (last time.Time) {
	for _, path := range l.sourcePaths() {
		_ = fs.WalkDir(parent.FS(), path, func(path string, _ fs.DirEntry, _ error) error {
			if info, err := parent.Lstat(path); err == nil && info.Mode().IsRegular() && info.ModTime().After(last) {
				last = info.ModTime()
			}
			return nil
		})
	}
	return last
}
