package packages

import (
	"archive/zip"
	"bytes"
	"cmp"
	"crypto/sha256"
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

	"yr/pkg/yr"
)

// A folder becomes a package.

// neverPacked is what tools leave beside code.
var neverPacked = []string{".git", ".hg", ".svn", "__pycache__", ".mypy_cache", ".pytest_cache", ".ruff_cache"}

// packedAt is the time of every file in a zip, the earliest that the format has.
var packedAt = time.Date(1980, 1, 1, 0, 0, 0, 0, time.UTC)

var errTooLarge = fmt.Errorf("a package may have %d MiB, and %d MiB in %d files when it is unpacked; leave data out of it with --exclude or a .yrignore",
	MaxBytes>>20, MaxUnpacked>>20, MaxFiles)

// Packed is the zip of a folder.
type Packed struct {
	Zip []byte
	// GitIgnored are the files in it that a .gitignore lists.
	GitIgnored []string
}

// MostNamed files make a warning that people still read.
const MostNamed = 20

// Warning names at most so many of GitIgnored, those nearest the top first. It is empty if there are none.
func (p Packed) Warning(most int) string {
	if len(p.GitIgnored) == 0 {
		return ""
	}
	names := slices.SortedStableFunc(slices.Values(p.GitIgnored), func(a, b string) int { return strings.Count(a, "/") - strings.Count(b, "/") })
	if len(names) > most {
		names = append(names[:most], fmt.Sprintf("and %d more", len(names)-most))
	}
	return "uploaded although .gitignore lists them: " + strings.Join(names, ", ") + "; a .yrignore leaves files out"
}

// Pack packs a folder. Equal names, contents and permissions to execute make equal bytes. Links are followed.
//
// Left out are version control, caches, Python environments, and what exclude or a .yrignore names by the
// rules of gitignore. A folder that is too large is refused before it is packed.
func Pack(folder string, exclude ...string) (Packed, error) {
	p := &packer{folder: folder}
	err := p.survey(exclude)
	if err == nil {
		err = p.write()
	}
	if err != nil {
		return Packed{}, yr.Wrap(fmt.Sprintf("pack %q", folder), yr.ParamInvalid, err)
	}
	return Packed{Zip: p.out.bytes.Bytes(), GitIgnored: p.rules.gitIgnored}, nil
}

// Zip is Pack for those who have nobody to warn.
func Zip(folder string, exclude ...string) ([]byte, error) {
	p, err := Pack(folder, exclude...)
	return p.Zip, err
}

// Fingerprint changes when a file changes that Pack would pack. It reads only names, sizes and times.
func Fingerprint(folder string, exclude ...string) (string, error) {
	p := &packer{folder: folder}
	if err := p.survey(exclude); err != nil {
		return "", err
	}
	sum := sha256.New()
	for _, e := range p.entries {
		fmt.Fprintln(sum, e.name, e.mode)
		if info, err := os.Stat(filepath.Join(folder, e.name)); err == nil && !info.IsDir() {
			fmt.Fprintln(sum, info.Size(), info.ModTime().UnixNano())
		}
	}
	return string(sum.Sum(nil)), nil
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
}

// survey finds the entries, and checks them against the limits.
func (p *packer) survey(exclude []string) error {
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
	if p.bytes > MaxUnpacked || p.bytes > MaxBytes && p.leastPacked() > MaxBytes {
		largest := slices.MaxFunc(p.entries, func(a, b entry) int { return cmp.Compare(a.size, b.size) })
		return fmt.Errorf("it has %d MiB, and its largest file is %q with %d MiB: %w", p.bytes>>20, largest.name, largest.size>>20, errTooLarge)
	}
	return nil
}

// addFolder adds what is in a folder, the last of above. A link to one of those would never end.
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
		case errors.Is(err, fs.ErrNotExist): // a link to nothing, as editors make for locks
			continue
		case slices.Contains(neverPacked, e.Name()), !p.rules.admit(name, err == nil && info.IsDir()):
			continue
		case err != nil:
		case info.Mode().IsRegular():
			err = p.add(entry{name, plainMode(info.Mode()), info.Size()})
		case info.IsDir() && !isEnvironment(full) && !slices.ContainsFunc(above, func(a fs.FileInfo) bool { return os.SameFile(a, info) }):
			if err = p.add(entry{name + "/", fs.ModeDir | 0o755, 0}); err == nil {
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

// isEnvironment knows one of venv or conda by what it has, whatever it is called.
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
	f, err := os.Open(filepath.Join(p.folder, e.name))
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = io.Copy(w, io.LimitReader(f, e.size))
	return err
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
