package packages

import (
	"archive/zip"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// Packing turns a folder into a reproducible zip.

// neverPacked lists the folders of version control and caches.
var neverPacked = []string{".git", ".hg", ".svn", "__pycache__", ".mypy_cache", ".pytest_cache", ".ruff_cache"}

// packedAt is the time of every file in a zip, the earliest that the format has.
var packedAt = time.Date(1980, 1, 1, 0, 0, 0, 0, time.UTC)

var errTooLarge = fmt.Errorf("a package may have %d MiB, and %d MiB in %d files when it is unpacked; leave data out of it with --exclude or a .yrignore",
	MaxBytes>>20, MaxUnpacked>>20, MaxFiles)

// Packed is the zip of a folder.
type Packed struct {
	Zip []byte
	// GitIgnored lists the packed files that a .gitignore matches.
	GitIgnored []string
}

// MostNamed limits the number of files that a warning lists.
const MostNamed = 20

// Warning lists up to limit files of GitIgnored, the least nested first. It is empty if GitIgnored is empty.
func (p Packed) Warning(limit int) string {
	if len(p.GitIgnored) == 0 {
		return ""
	}
	names := slices.SortedStableFunc(slices.Values(p.GitIgnored), func(a, b string) int { return strings.Count(a, "/") - strings.Count(b, "/") })
	if len(names) > limit {
		names = append(names[:limit], fmt.Sprintf("and %d more", len(names)-limit))
	}
	return "uploaded although .gitignore lists them: " + strings.Join(names, ", ") + "; a .yrignore leaves files out"
}

// Pack packs a folder and follows links. The zip depends only on names, contents and execute permissions.
//
// Pack omits version control, caches, Python environments, and the paths that exclude or a .yrignore match by the
// rules of gitignore. A folder that is too large is refused before it is packed.
func Pack(folder string, exclude ...string) (Packed, error) {
	return Tree{Folder: folder, Exclude: exclude}.Pack()
}

// Zip is like Pack, but returns only the bytes.
func Zip(folder string, exclude ...string) ([]byte, error) {
	p, err := Pack(folder, exclude...)
	return p.Zip, err
}

type packer struct {
	folder  string
	rules   *rules
	entries []entry
	bytes   int64 // of all entries
	out     boundedBuffer
}

// entry is a file or folder that is to be packed.
type entry struct {
	name string
	mode fs.FileMode
	size int64

	source  string // the path on this machine; empty for a generated file
	content string // of a generated file
}

// scan finds the entries, and checks them against the limits.
func (p *packer) scan(exclude []string) error {
	top, err := os.Stat(p.folder)
	if err != nil {
		return err
	}
	if p.rules, err = newRules(exclude); err != nil {
		return err
	}
	if err := p.rules.inherit(p.folder); err != nil {
		return err
	}
	if err := p.addFolder("", []fs.FileInfo{top}); err != nil {
		return err
	}
	if p.bytes > MaxUnpacked || p.bytes > MaxBytes && p.minPackedSize() > MaxBytes {
		largest := slices.MaxFunc(p.entries, func(a, b entry) int { return cmp.Compare(a.size, b.size) })
		return fmt.Errorf("it has %d MiB, and its largest file is %q with %d MiB: %w", p.bytes>>20, largest.name, largest.size>>20, errTooLarge)
	}
	return nil
}

// addFolder adds the contents of a folder. above holds the folder and its parents; links to them are cycles and are skipped.
func (p *packer) addFolder(folder string, above []fs.FileInfo) error {
	entries, err := os.ReadDir(filepath.Join(p.folder, folder))
	if err == nil {
		err = p.rules.enter(os.DirFS(filepath.Join(p.folder, folder)), folder)
	}
	if err != nil {
		return err
	}
	for _, e := range entries {
		name := path.Join(folder, e.Name())
		full := filepath.Join(p.folder, name)
		info, err := os.Stat(full)
		switch {
		case errors.Is(err, fs.ErrNotExist): // a dangling link, such as an editor's lock
			continue
		case slices.Contains(neverPacked, e.Name()), !p.rules.includes(name, err == nil && info.IsDir()):
			continue
		case err != nil:
		case info.Mode().IsRegular():
			err = p.add(entry{name: name, mode: plainMode(info.Mode()), size: info.Size(), source: full})
		case info.IsDir() && !isEnvironment(full) && !slices.ContainsFunc(above, func(a fs.FileInfo) bool { return os.SameFile(a, info) }):
			if err = p.add(entry{name: name + "/", mode: fs.ModeDir | 0o755, source: full}); err == nil {
				err = p.addFolder(name, append(above, info))
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (p *packer) add(e entry) error {
	if len(p.entries) == MaxFiles {
		return fmt.Errorf("at %q: %w", e.name, errTooLarge)
	}
	p.entries, p.bytes = append(p.entries, e), p.bytes+e.size
	return nil
}

// isEnvironment recognizes a venv or conda environment by its contents.
func isEnvironment(folder string) bool {
	return exists(filepath.Join(folder, "pyvenv.cfg")) || exists(filepath.Join(folder, "conda-meta"))
}

func (p *packer) write() error {
	out := zip.NewWriter(&p.out)
	for _, e := range p.entries {
		if err := p.writeEntry(out, e); err != nil {
			return err
		}
	}
	return out.Close()
}

func (p *packer) writeEntry(out *zip.Writer, e entry) error {
	h := &zip.FileHeader{Name: e.name, Method: zip.Deflate, Modified: packedAt}
	h.SetMode(e.mode)
	w, err := out.CreateHeader(h)
	if err != nil || e.mode.IsDir() {
		return err
	}
	if e.source == "" {
		_, err = io.WriteString(w, e.content)
		return err
	}
	f, err := os.Open(e.source)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = io.Copy(w, io.LimitReader(f, e.size))
	return err
}

// plainMode normalizes a file mode, and keeps only the execute permission.
func plainMode(mode fs.FileMode) fs.FileMode {
	if mode&0o100 != 0 {
		return 0o755
	}
	return 0o644
}

// boundedBuffer accepts at most MaxBytes.
type boundedBuffer struct{ bytes bytes.Buffer }

func (b *boundedBuffer) Write(p []byte) (int, error) {
	if b.bytes.Len()+len(p) > MaxBytes {
		return 0, errTooLarge
	}
	return b.bytes.Write(p)
}
