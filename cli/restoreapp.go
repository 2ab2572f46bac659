//go:build linux && !client

package cli

// Restores the lasting folders of one application from a backup, and starts no cluster for it.

import (
	"context"
	"errors"
	"io"
	"math"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"yr/gateway/client/apps"
	"yr/master/backup"
	"yr/pkg/backupset"
	"yr/pkg/disk"
	"yr/pkg/filetree"
	"yr/pkg/yr"
	"yr/workloads/appspec"
)

// savedFiles is the copy of an application in an open backup.
type savedFiles struct {
	backupset.Application
	archive *os.File
	chunks  backupset.ChunkSource
}

// withSavedFiles verifies a backup, except for its chunks, and calls use with one application's copy.
func withSavedFiles(ctx context.Context, path string, id appspec.ID, out *Output, use func(savedFiles) error) error {
	archive, err := openBackupFile(path)
	if err != nil {
		return err
	}
	defer archive.Close()
	c, err := backup.Verify(ctx, archive, backup.Lasting{Skip: true})
	if err != nil {
		return err
	}
	saved := savedFiles{archive: archive}
	if saved.Application, err = findCopy(c.Lasting, id); err != nil {
		return err
	}
	warnOfLasting(&backupset.Index{Applications: []backupset.Application{saved.Application}}, out)
	if saved.chunks, err = c.Lasting.OpenChunks(archive, folderOf(path)); err != nil {
		return yr.Wrap("read the backup", yr.DiskFailed, err)
	}
	return use(saved)
}

func findCopy(index *backupset.Index, id appspec.ID) (backupset.Application, error) {
	wanted := backupset.Application{Tenant: id.Tenant, Name: id.Name}
	if index == nil {
		return wanted, yr.E("restore", yr.ParamInvalid, "%s", index.Warnings()[0])
	}
	switch found := index.Find(id.Tenant, id.Name); {
	case !found.Taken.IsZero():
		return found, nil
	case found.Name != "":
		return wanted, yr.E("restore", yr.ParamInvalid, "the backup lacks the files of %v: %s. Use an earlier backup", found, found.Failure)
	}
	var others []string
	for _, a := range index.Applications {
		others = append(others, a.String())
	}
	return wanted, yr.E("restore", yr.ParamInvalid, "the backup has no lasting folders of %v; it has those of [%s]",
		wanted, strings.Join(others, ", "))
}

// ReadChunk implements backupset.ChunkSource, with errors that say what to do.
func (s savedFiles) ReadChunk(name string) ([]byte, error) {
	stored, err := s.chunks.ReadChunk(name)
	if err != nil {
		err = yr.E("read the backup", yr.ParamInvalid, "the lasting folders of %v lack a chunk: %v. Nothing was changed. "+
			"Copy the backup's folder of chunks with it, or use another backup", s.Application, err)
	}
	return stored, err
}

// Restore replaces the application's files with those of a backup. to is the node that gets them, and may be empty.
func (a Application) Restore(ctx context.Context, path string, to yr.Node) error {
	return withSavedFiles(ctx, path, a.ID, a.Out, func(saved savedFiles) error {
		r, w := io.Pipe()
		var writing sync.WaitGroup
		var unwritten error
		writing.Go(func() {
			unwritten = saved.WriteExcerpt(w, saved)
			_ = w.CloseWithError(unwritten)
		})
		done, err := apps.Of(a.Client).Restore(ctx, a.ID, to, r)
		_ = r.Close()
		writing.Wait()
		if err != nil && yr.CodeOf(unwritten) == yr.ParamInvalid { // the cause of the failed request
			return unwritten
		}
		if err != nil {
			return err
		}
		return a.Out.Value(done, func() {
			a.Out.Printf("%s runs on node %s with its files of %s\n", a.Name, done.To, saved.Taken.Format(time.RFC3339))
			for _, note := range done.Notes {
				a.Out.Printf("%s\n", note)
			}
		})
	})
}

// RestoreIntoFolder decrypts an application's files into a new folder, which appears when it is complete.
func RestoreIntoFolder(ctx context.Context, path string, id appspec.ID, folder, token string, out *Output) error {
	folder = filepath.Clean(folder)
	if _, err := os.Lstat(folder); err == nil {
		return yr.E("restore", yr.KeyExists, "%s exists; name a new folder", folder)
	}
	return withSavedFiles(ctx, path, id, out, func(saved savedFiles) error {
		if err := saved.unpack(ctx, folder, token); err != nil {
			return yr.Wrap("restore", yr.DiskFailed, err)
		}
		result := map[string]any{"folder": folder, "taken": saved.Taken}
		return out.Value(result, func() {
			out.Printf("%s has the lasting folders of %v, as of %s\n", folder, saved.Application, saved.Taken.Format(time.RFC3339))
		})
	})
}

func (s savedFiles) unpack(ctx context.Context, folder, token string) error {
	parent := filepath.Dir(folder)
	if err := disk.MakeDir(parent); err != nil {
		return err
	}
	temp, err := os.MkdirTemp(parent, ".yr-restore-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(temp) }()
	keys, err := backup.ReadKeys(ctx, io.NewSectionReader(s.archive, 0, math.MaxInt64), temp, token)
	if err != nil {
		return err
	}
	files := filepath.Join(temp, "files") // the paths in a copy begin with the application's name
	if err := os.Mkdir(files, 0o700); err != nil {
		return err
	}
	root, err := os.OpenRoot(files)
	if err != nil {
		return err
	}
	defer root.Close()
	if err := root.Mkdir(s.Name, 0o700); err != nil {
		return err
	}
	target := &filetree.Target{Root: root, Admit: func(int64) error { return nil }}
	if err := s.Extract(ctx, s, keys, target.Extract); err != nil {
		return err
	}
	if err := target.Finish(); err != nil {
		return err
	}
	return errors.Join(os.Rename(filepath.Join(files, s.Name), folder), disk.SyncDir(parent))
}
