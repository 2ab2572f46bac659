package checkout

// Files of a release that the application has changed: where they go when a release replaces them, and their names.

import (
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"
)

const (
	// ReplacedSuffix is added to a working directory's path for the folder with its replaced files.
	ReplacedSuffix = ".replaced"
	// replacedRetention is the least time for which those files stay. A later release deletes them.
	replacedRetention = 7 * 24 * time.Hour
	maxManifestBytes  = 64 << 20
)

// setAside moves a path out of the working directory, or the file that has taken the place of one of its parents.
// SQLite's journals go with their database, because they would damage another one.
func setAside(dir, path string, sequence int64) error {
	_, err := os.Lstat(filepath.Join(dir, path))
	if errors.Is(err, syscall.ENOTDIR) {
		return setAside(dir, filepath.Dir(path), sequence)
	}
	target := filepath.Join(dir+ReplacedSuffix, strconv.FormatInt(sequence, 10), path)
	if err := os.MkdirAll(filepath.Dir(target), 0o700); err != nil {
		return err
	}
	for _, suffix := range []string{"-journal", "-wal", "-shm", ""} {
		if err := os.Rename(filepath.Join(dir, path)+suffix, target+suffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

func deleteExpired(dir string) {
	folders, _ := os.ReadDir(dir + ReplacedSuffix)
	for _, folder := range folders {
		if info, err := folder.Info(); err == nil && time.Since(info.ModTime()) > replacedRetention {
			_ = os.RemoveAll(filepath.Join(dir+ReplacedSuffix, folder.Name())) // the next release tries again
		}
	}
}

// Changed returns the changed files that a release has found in a working directory. If the release has started no
// worker there yet, they are the files that were written since the last update. dir is relative to the folder tenant,
// out of which no link is followed.
func Changed(tenant, dir string, release int) (paths []string) {
	root, err := os.OpenRoot(tenant)
	if err != nil {
		return nil
	}
	defer root.Close()
	file, err := root.OpenFile(dir+".json", os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil
	}
	defer file.Close()
	var m manifest
	updated, err := file.Stat()
	if err != nil || !updated.Mode().IsRegular() || json.NewDecoder(io.LimitReader(file, maxManifestBytes)).Decode(&m) != nil {
		return nil
	}
	if m.Release == release {
		return m.Changed
	}
	for _, path := range slices.Sorted(maps.Keys(m.Files)) {
		if info, err := root.Lstat(filepath.Join(dir, path)); err == nil && info.ModTime().After(updated.ModTime()) {
			paths = append(paths, path)
		}
	}
	return paths
}
