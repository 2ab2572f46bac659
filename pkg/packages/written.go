package packages

import (
	"archive/zip"
	"bytes"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Files that code writes beside itself are lost with the copy of its package. These find them, for a warning.

// Written returns the paths of the first files that were made or changed in this node's copies of a package.
func (s *Store) Written(uri string) (paths []string) {
	copies, _ := os.ReadDir(s.opt.Dir)
	for _, c := range copies {
		folder := filepath.Join(s.opt.Dir, c.Name())
		of, _ := os.ReadFile(filepath.Join(folder, uriFile))
		unpacked, err := os.Stat(filepath.Join(folder, uriFile)) // the last file that was written then
		if err != nil || string(of) != uri || strings.HasPrefix(c.Name(), ofJob) {
			continue
		}
		_ = filepath.WalkDir(filepath.Join(folder, codeFolder), func(path string, e fs.DirEntry, err error) error {
			switch {
			case len(paths) == MostNamed:
				return fs.SkipAll
			case err != nil:
			case e.IsDir() && byTools(e.Name()):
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

// byTools reports whether Python or pip make such a folder.
func byTools(name string) bool {
	return slices.Contains(neverPacked, name) || name == "build" || strings.HasSuffix(name, ".egg-info")
}

// Mentions reports whether a Python file of a zip has a word.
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

// Databases names the first files of SQLite in a zip.
func Databases(packed []byte) (names []string) {
	const magic = "SQLite format 3\x00"
	z, err := zip.NewReader(bytes.NewReader(packed), int64(len(packed)))
	if err != nil {
		return nil
	}
	for _, f := range z.File {
		const leastPage = 512
		is := f.UncompressedSize64 == 0 && slices.Contains([]string{".sqlite3", ".sqlite", ".db"}, filepath.Ext(f.Name))
		if f.UncompressedSize64 > 0 && f.UncompressedSize64%leastPage == 0 {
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
