package checkout

// Lasting paths are stored in the working directory, and each release's copy of the code has links to them.

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

func isLasting(lasting []string, file string) bool {
	return slices.ContainsFunc(lasting, func(path string) bool { return strings.HasPrefix(file+"/", filepath.Clean(path)+"/") })
}

// seed copies a release's file unless dir has one. Even an unchanged database may have a journal that belongs to it.
func seed(dir, source, path string) error {
	if _, err := os.Lstat(filepath.Join(dir, path)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return copyFile(dir, source, path)
}

// MakeFolders creates the missing lasting folders in dir. A name with an extension and without a final slash is a file,
// of which only the parent is created.
func MakeFolders(dir string, lasting []string) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	for _, path := range lasting {
		if _, err := root.Lstat(filepath.Clean(path)); err == nil {
			continue
		}
		if extension := filepath.Ext(path); extension != "" && extension != filepath.Base(path) {
			path = filepath.Dir(path)
		}
		if err := root.MkdirAll(filepath.Clean(path), 0o700); err != nil {
			return err
		}
	}
	return nil
}

// Link replaces the lasting paths in a private copy of the code by links into dir. It does so only once, before the
// copy's first worker, and so deletes nothing that a worker has written.
func Link(dir, code string, lasting []string) error {
	lock, err := lockDir(dir)
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := MakeFolders(dir, lasting); err != nil {
		return err
	}
	done := code + ".linked"
	if _, err := os.Stat(done); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	root, err := os.OpenRoot(code)
	if err != nil {
		return err
	}
	defer root.Close()
	for _, path := range lasting {
		path = filepath.Clean(path)
		err := errors.Join(root.MkdirAll(filepath.Dir(path), 0o700), root.RemoveAll(path), root.Symlink(filepath.Join(dir, path), path))
		if err != nil {
			return err
		}
	}
	return os.WriteFile(done, nil, 0o600)
}
