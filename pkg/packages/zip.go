package packages

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"time"

	"yr/pkg/yr"
)

// A folder becomes a package.

// neverPacked is what tools leave beside code.
var neverPacked = []string{".git", ".hg", ".svn", "__pycache__", ".mypy_cache", ".pytest_cache", ".ruff_cache"}

// packedAt is the time of every file in a zip, the earliest that the format has.
var packedAt = time.Date(1980, 1, 1, 0, 0, 0, 0, time.UTC)

var errTooLarge = fmt.Errorf("a package may have %d MiB, and %d MiB in %d files when it is unpacked; leave data out of it",
	MaxBytes>>20, MaxUnpacked>>20, MaxFiles)

// Zip packs a folder. Equal names, contents and permissions to execute make equal bytes. Links are followed.
//
// Left out are version control, caches, Python environments, and what a pattern of exclude matches
// (see path.Match), by its name or by its path in the folder.
func Zip(folder string, exclude ...string) ([]byte, error) {
	op := fmt.Sprintf("pack %q", folder)
	p := &packer{folder: folder, exclude: slices.Clone(neverPacked)}
	for _, pattern := range exclude {
		if _, err := path.Match(pattern, ""); err != nil {
			return nil, yr.E(op, yr.ParamInvalid, "%q is no pattern of names, such as *.csv or data/raw", pattern)
		}
		p.exclude = append(p.exclude, path.Clean(pattern))
	}
	p.zip = zip.NewWriter(&p.out)
	top, err := os.Stat(folder)
	if err == nil {
		err = p.addFolder("", []fs.FileInfo{top})
	}
	if err == nil {
		err = p.zip.Close()
	}
	if err != nil {
		return nil, yr.Wrap(op, yr.ParamInvalid, err)
	}
	return p.out.bytes.Bytes(), nil
}

type packer struct {
	folder  string
	exclude []string
	out     boundedBuffer
	zip     *zip.Writer
	files   int
	bytes   int64
}

// addFolder adds what is in a folder, the last of above. A link to one of those would never end.
func (p *packer) addFolder(folder string, above []fs.FileInfo) error {
	entries, err := os.ReadDir(filepath.Join(p.folder, folder))
	if err != nil {
		return err
	}
	for _, e := range entries {
		name := path.Join(folder, e.Name())
		if p.excluded(name) {
			continue
		}
		full := filepath.Join(p.folder, name)
		info, err := os.Stat(full)
		switch {
		case errors.Is(err, fs.ErrNotExist): // a link to nothing, as editors make for locks
			continue
		case err != nil:
		case info.Mode().IsRegular():
			err = p.addFile(name, info)
		case info.IsDir() && !isEnvironment(full) && !slices.ContainsFunc(above, func(a fs.FileInfo) bool { return os.SameFile(a, info) }):
			if _, err = p.begin(name+"/", fs.ModeDir|0o755, 0); err == nil {
				err = p.addFolder(name, append(above, info))
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (p *packer) excluded(name string) bool {
	return slices.ContainsFunc(p.exclude, func(pattern string) bool {
		whole, _ := path.Match(pattern, name)
		last, _ := path.Match(pattern, path.Base(name))
		return whole || last
	})
}

// isEnvironment knows one of venv or conda by what it has, whatever it is called.
func isEnvironment(folder string) bool {
	return slices.ContainsFunc([]string{"pyvenv.cfg", "conda-meta"}, func(mark string) bool {
		_, err := os.Stat(filepath.Join(folder, mark))
		return err == nil
	})
}

func (p *packer) addFile(name string, info fs.FileInfo) error {
	w, err := p.begin(name, plainMode(info.Mode()), info.Size())
	if err != nil {
		return err
	}
	f, err := os.Open(filepath.Join(p.folder, name))
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = io.Copy(w, io.LimitReader(f, info.Size()))
	return err
}

func (p *packer) begin(name string, mode fs.FileMode, size int64) (io.Writer, error) {
	p.files++
	if p.bytes += size; p.bytes > MaxUnpacked || p.files > MaxFiles {
		return nil, fmt.Errorf("at %q: %w", name, errTooLarge)
	}
	h := &zip.FileHeader{Name: name, Method: zip.Deflate, Modified: packedAt}
	h.SetMode(mode)
	return p.zip.CreateHeader(h)
}

// plainMode keeps of a file's mode whether it may be executed.
func plainMode(mode fs.FileMode) fs.FileMode {
	if mode&0o100 != 0 {
		return 0o755
	}
	return 0o644
}

// boundedBuffer takes MaxBytes.
type boundedBuffer struct{ bytes bytes.Buffer }

func (b *boundedBuffer) Write(p []byte) (int, error) {
	if b.bytes.Len()+len(p) > MaxBytes {
		return 0, errTooLarge
	}
	return b.bytes.Write(p)
}
