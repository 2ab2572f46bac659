// Package checkout keeps the files of an application's newest release in its working directory. A file that the
// application has written or changed stays, or is moved aside.
package checkout

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"syscall"
)

// manifest is stored beside the directory.
type manifest struct {
	Sequence int64 `json:"sequence"` // of the last release that was copied completely
	// Files has the digests that releases have given each path. There are several while an update is unfinished.
	Files map[string][]string `json:"files"`

	Release int      `json:"release,omitempty"` // the number that belongs to Sequence
	Changed []string `json:"changed,omitempty"` // the result of that update
	Undone  bool     `json:"undone,omitempty"`  // that update has restored an earlier release
}

// Release says how a working directory is updated.
type Release struct {
	Number   int
	Sequence int64
	Lasting  []string // at these paths, only missing files are added
	Replaces bool     // files that the application has changed are moved aside; otherwise they stay
}

// Update copies a release's files from source to dir, and deletes those that only earlier releases had. It does nothing
// if dir has that release or a later one. It returns the paths at which the application's own files were found.
// Nodes that share dir may call it concurrently, and the next call completes an update that was interrupted.
func Update(dir, source string, r Release) (changed []string, err error) {
	sequence, lasting := r.Sequence, r.Lasting
	lock, err := lockDir(dir)
	if err != nil {
		return nil, err
	}
	defer lock.Close()
	old := readManifest(dir)
	if old.Sequence >= sequence {
		return nil, nil
	}
	files, err := digests(source)
	if err != nil {
		return nil, err
	}
	for path, sums := range files {
		old.Files[path] = append(old.Files[path], sums...)
	}
	if err := errors.Join(old.write(dir), os.MkdirAll(dir, 0o700)); err != nil {
		return nil, err
	}
	for path, sums := range old.Files {
		if files[path] == nil && !isLasting(lasting, path) {
			removeUnchanged(dir, path, sums)
		}
	}
	for _, path := range slices.Sorted(maps.Keys(files)) {
		if isLasting(lasting, path) {
			delete(files, path) // it is the application's from now on
			if err := seed(dir, source, path); err != nil {
				return nil, err
			}
			continue
		}
		switch sum, err := digest(filepath.Join(dir, path)); {
		case sum == files[path][0]:
		case errors.Is(err, fs.ErrNotExist), slices.Contains(old.Files[path], sum):
			if err := copyFile(dir, source, path); err != nil {
				return nil, err
			}
		default:
			changed = append(changed, path)
			if !r.Replaces {
				continue
			}
			if err := setAside(dir, path, sequence); err != nil {
				return nil, err
			}
			if err := copyFile(dir, source, path); err != nil {
				return nil, err
			}
		}
	}
	deleteExpired(dir)
	// A refused release and its undoing may have replaced files, which only the next accepted release can name.
	named := changed
	if r.Replaces && (old.Release >= r.Number || old.Undone) {
		named = slices.Compact(slices.Sorted(slices.Values(append(old.Changed, changed...))))
	}
	return changed, manifest{sequence, files, r.Number, named, old.Release > r.Number}.write(dir)
}

// lockDir excludes other changes of a working directory until the result is closed.
func lockDir(dir string) (*os.File, error) {
	if err := os.MkdirAll(filepath.Dir(dir), 0o700); err != nil {
		return nil, err
	}
	lock, err := os.OpenFile(dir+".lock", os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return lock, nil
}

// readManifest returns an empty manifest if the directory or the manifest is missing.
func readManifest(dir string) (m manifest) {
	_, err := os.Stat(dir)
	text, _ := os.ReadFile(dir + ".json")
	if err != nil || json.Unmarshal(text, &m) != nil || m.Files == nil {
		return manifest{Files: map[string][]string{}}
	}
	return m
}

func (m manifest) write(dir string) error {
	return replace(dir, dir+".json", 0o600, func(w io.Writer) error { return json.NewEncoder(w).Encode(m) })
}

// digests returns the digest of each file of a release, by its relative path.
func digests(source string) (map[string][]string, error) {
	files := map[string][]string{}
	err := fs.WalkDir(os.DirFS(source), ".", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && entry.Name() == "__pycache__":
			return fs.SkipDir
		case entry.IsDir():
			return nil
		}
		sum, err := digest(filepath.Join(source, path))
		files[path] = []string{sum}
		return err
	})
	return files, err
}

// digest identifies the content of a file and whether it is executable, or the target of a link.
func digest(path string) (string, error) {
	if target, err := os.Readlink(path); err == nil {
		return "link " + target, nil
	}
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return "", err
	}
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	sum := sha256.New()
	sum.Write([]byte{byte(info.Mode() & 0o100)})
	_, err = io.Copy(sum, file)
	return hex.EncodeToString(sum.Sum(nil)), err
}

// removeUnchanged removes a file that has one of the digests, and the directories that this leaves empty.
func removeUnchanged(dir, path string, sums []string) {
	if sum, _ := digest(filepath.Join(dir, path)); !slices.Contains(sums, sum) {
		return
	}
	for path != "." && os.Remove(filepath.Join(dir, path)) == nil {
		path = filepath.Dir(path)
	}
}

func copyFile(dir, source, path string) error {
	from, to := filepath.Join(source, path), filepath.Join(dir, path)
	if err := os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
		return err
	}
	if target, err := os.Readlink(from); err == nil {
		_ = os.Remove(to) // it may not exist
		return os.Symlink(target, to)
	}
	file, err := os.Open(from)
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	return replace(dir, to, info.Mode().Perm()|0o600, func(w io.Writer) error {
		_, err := io.Copy(w, file)
		return err
	})
}

// replace writes a file so that a reader sees the old or the new content. The content is synced first, because a file
// that a power failure has truncated would look like the application's own.
func replace(dir, path string, mode fs.FileMode, write func(io.Writer) error) error {
	file, err := os.Create(dir + ".new")
	if err != nil {
		return err
	}
	if err := errors.Join(write(file), file.Chmod(mode), file.Sync(), file.Close()); err != nil {
		return err
	}
	return os.Rename(file.Name(), path)
}
