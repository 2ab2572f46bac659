// Package disk makes changes of directories survive a power failure, and says what kind of file system a path is on.
package disk

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// SyncDir waits until the names in a directory are on disk. A file system that cannot do that is no error.
func SyncDir(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	defer dir.Close()
	if err := dir.Sync(); !errors.Is(err, unix.EINVAL) {
		return err
	}
	return nil
}

// MakeDir makes a private directory and its missing parents, and waits until their names are on disk.
func MakeDir(path string) error {
	path = filepath.Clean(path)
	there := existing(path)
	if err := os.MkdirAll(path, 0o700); err != nil {
		return err
	}
	for ; path != there; path = filepath.Dir(path) {
		if err := SyncDir(filepath.Dir(path)); err != nil && !errors.Is(err, fs.ErrPermission) {
			return err
		}
	}
	return nil
}

// existing returns path or its nearest parent that exists.
func existing(path string) string {
	for {
		if _, err := os.Stat(path); err == nil || path == filepath.Dir(path) {
			return path
		}
		path = filepath.Dir(path)
	}
}

// Free returns the bytes that this user can still write where path is, or would be made.
func Free(path string) (uint64, error) {
	var st unix.Statfs_t
	err := unix.Statfs(existing(path), &st)
	return st.Bavail * uint64(st.Bsize), err //nolint:gosec // a block size is positive
}

// WriteFile makes a private file that appears when it is complete and on disk.
func WriteFile(path string, write func(io.Writer) error) error {
	return WriteFileAs(path, func(w io.Writer) (string, error) { return path, write(w) })
}

// WriteFileAs is like WriteFile, but write returns the file's path, which must be in the same directory as path.
func WriteFileAs(path string, write func(io.Writer) (string, error)) error {
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	defer f.Close()
	if path, err = write(f); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return err
	}
	return errors.Join(os.Rename(f.Name(), path), SyncDir(filepath.Dir(path)))
}
