package packages

import (
	"archive/zip"
	"bytes"
	"context"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"yr/pkg/yr"
)

// Files that code writes into its own folder are lost with the copy of its package. This file detects them for a warning.

// Written returns the paths of the first files that were made or changed in this node's copies of a package. It leaves
// out the copies of other tenants.
func (s *Store) Written(tenant yr.Tenant, uri string) (paths []string) {
	copies, _ := os.ReadDir(s.opt.Dir)
	isOwn := func(c fs.DirEntry) bool { return ownerOf(filepath.Join(s.opt.Dir, c.Name())) == tenant }
	if !slices.ContainsFunc(copies, isOwn) {
		tenant = "" // its workers use the copies without an owner
	}
	for _, c := range copies {
		folder := filepath.Join(s.opt.Dir, c.Name())
		of, _ := os.ReadFile(filepath.Join(folder, uriFile))
		unpacked, err := os.Stat(filepath.Join(folder, uriFile)) // unpacking writes this file last
		if err != nil || string(of) != uri || strings.HasPrefix(c.Name(), jobPrefix) || !isOwn(c) {
			continue
		}
		_ = filepath.WalkDir(filepath.Join(filesParent(folder), codeFolder), func(path string, e fs.DirEntry, err error) error {
			switch {
			case len(paths) == MostNamed:
				return fs.SkipAll
			case err != nil:
			case e.IsDir() && isToolFolder(e.Name()):
				return fs.SkipDir
			case e.Type().IsRegular():
				if info, err := e.Info(); err == nil && info.ModTime().After(unpacked.ModTime()) {
					paths = append(paths, path)
				}
			}
			return nil //nolint:nilerr // what cannot be read is not named
		})
	}
	return paths
}

// isToolFolder reports whether Python or pip create folders with this name.
func isToolFolder(name string) bool {
	isCache := strings.HasPrefix(name, ".") && strings.HasSuffix(name, "cache")
	return slices.Contains(neverPacked, name) || name == "build" || isCache || strings.HasSuffix(name, ".egg-info")
}

// Mentions reports whether any Python file in a zip contains a word.
func Mentions(packed []byte, word string) bool {
	z, err := zip.NewReader(bytes.NewReader(packed), int64(len(packed)))
	return err == nil && slices.ContainsFunc(z.File, func(f *zip.File) bool {
		if filepath.Ext(f.Name) != ".py" {
			return false
		}
		text, _ := fs.ReadFile(z, f.Name)
		return bytes.Contains(text, []byte(word))
	})
}

// UsesAppData reports whether a Python file of a package names $YR_APP_DATA. If the package cannot be unpacked, the
// result is false, and its first worker fails with the reason.
func (s *Store) UsesAppData(ctx context.Context, tenant yr.Tenant, uri string) (found bool) {
	if !IsStored(uri) {
		return false
	}
	dir, err := s.DirFor(ctx, tenant, uri, Owner{})
	if err != nil {
		return false
	}
	files := os.DirFS(dir)
	_ = fs.WalkDir(files, ".", func(path string, e fs.DirEntry, _ error) error {
		if !found && filepath.Ext(path) == ".py" && e.Type().IsRegular() {
			text, _ := fs.ReadFile(files, path)
			found = bytes.Contains(text, []byte(yr.AppDataVariable))
		}
		return nil
	})
	return found
}

// Databases returns the names of the first SQLite files in a zip.
func Databases(packed []byte) (names []string) {
	const magic = "SQLite format 3\x00"
	z, err := zip.NewReader(bytes.NewReader(packed), int64(len(packed)))
	if err != nil {
		return nil
	}
	for _, f := range z.File {
		const minPageSize = 512
		is := f.UncompressedSize64 == 0 && slices.Contains([]string{".sqlite3", ".sqlite", ".db"}, filepath.Ext(f.Name))
		if f.UncompressedSize64 > 0 && f.UncompressedSize64%minPageSize == 0 {
			if file, err := f.Open(); err == nil {
				head, _ := io.ReadAll(io.LimitReader(file, int64(len(magic))))
				is = file.Close() == nil && string(head) == magic
			}
		}
		if is && len(names) < MostNamed {
			names = append(names, f.Name)
		}
	}
	return names
}
