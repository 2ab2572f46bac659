package filetree

// Makes files of segments.

import (
	"archive/tar"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// Target is a folder that receives a copy, and then any later copies of the same tree. Nothing else may write to it.
type Target struct {
	Root       *os.Root
	KeepOwners bool                    // only root can keep them
	Admit      func(bytes int64) error // refuses a file for which the disk has no space

	folders map[string]*tar.Header // they stay writable until Finish
}

// Extract makes the files of a segment, and returns their paths.
func (t *Target) Extract(segment io.Reader) (paths []string, _ error) {
	if t.folders == nil {
		t.folders = map[string]*tar.Header{}
	}
	for archive := tar.NewReader(segment); ; {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return paths, nil
		}
		if err == nil {
			err = t.create(h, archive)
		}
		if err != nil {
			return nil, err
		}
		paths = append(paths, h.Name)
	}
}

func (t *Target) create(h *tar.Header, content io.Reader) error {
	old, err := t.Root.Lstat(h.Name)
	if err != nil {
		err = t.Root.MkdirAll(filepath.Dir(h.Name), 0o700)
	} else if !old.IsDir() || h.Typeflag != tar.TypeDir {
		delete(t.folders, h.Name)
		err = t.Root.RemoveAll(h.Name)
	}
	switch {
	case err != nil:
	case h.Typeflag == tar.TypeDir:
		t.folders[h.Name] = h
		return t.Root.MkdirAll(h.Name, 0o700)
	case h.Typeflag == tar.TypeSymlink:
		err = t.Root.Symlink(h.Linkname, h.Name)
	default:
		err = t.writeFile(h, content)
	}
	if err != nil {
		return err
	}
	return t.setAttributes(h)
}

func (t *Target) writeFile(h *tar.Header, content io.Reader) error {
	if err := t.Admit(h.Size); err != nil {
		return err
	}
	file, err := t.Root.OpenFile(h.Name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, content)
	return errors.Join(err, file.Close())
}

// setAttributes drops the set-ID bits of files, because their owner may be another user now.
func (t *Target) setAttributes(h *tar.Header) error {
	if t.KeepOwners {
		_ = t.Root.Lchown(h.Name, h.Uid, h.Gid) // a user namespace or a network file system may refuse
	}
	if h.Typeflag == tar.TypeSymlink {
		return nil
	}
	mode := h.FileInfo().Mode()
	if !mode.IsDir() {
		mode &= fs.ModePerm
	}
	return errors.Join(t.Root.Chtimes(h.Name, time.Time{}, h.ModTime), t.Root.Chmod(h.Name, mode))
}

// Prune removes the files that only earlier copies had.
func (t *Target) Prune(last []Segment) error {
	kept := map[string]bool{".": true}
	for _, s := range last {
		for _, path := range s.Names {
			for ; !kept[path]; path = filepath.Dir(path) {
				kept[path] = true
			}
		}
	}
	maps.DeleteFunc(t.folders, func(path string, _ *tar.Header) bool { return !kept[path] })
	return t.prune(".", kept)
}

func (t *Target) prune(dir string, kept map[string]bool) error {
	names, err := sortedNames(t.Root, dir)
	for _, name := range names {
		if path := filepath.Join(dir, name); !kept[path] {
			err = errors.Join(err, t.Root.RemoveAll(path))
		} else if t.folders[path] != nil {
			err = errors.Join(err, t.prune(path, kept))
		}
	}
	return err
}

// Finish gives the folders their attributes, and calls Sync.
func (t *Target) Finish() error {
	for _, path := range slices.Backward(slices.Sorted(maps.Keys(t.folders))) {
		if err := t.setAttributes(t.folders[path]); err != nil {
			return err
		}
	}
	return Sync(t.Root.Name())
}

// Sync waits until all files in a folder are on disk.
func Sync(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	defer dir.Close()
	return unix.Syncfs(int(dir.Fd()))
}
