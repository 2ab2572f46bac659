package packages

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"yr/pkg/yr"
)

// Tree is the content of a package: a folder, and further files that are not in that folder.
type Tree struct {
	Folder    string
	Exclude   []string          // patterns of gitignore; they apply to Folder and to each folder in Attached
	Omitted   []string          // paths on this machine of further files to leave out
	Attached  map[string]string // paths of files and folders on this machine, by their names in the package
	Generated map[string]string // contents of files, by their names in the package
}

// Pack makes the zip, by the rules of the function Pack.
func (t Tree) Pack() (Packed, error) {
	p, err := t.scan()
	if err == nil {
		err = p.write()
	}
	if err != nil {
		return Packed{}, yr.Wrap(fmt.Sprintf("pack %q", t.Folder), yr.ParamInvalid, err)
	}
	return Packed{Zip: p.out.bytes.Bytes(), GitIgnored: p.rules.gitIgnored}, nil
}

// Files returns the paths of the files on this machine that Pack would read.
func (t Tree) Files() (paths []string, _ error) {
	p, err := t.scan()
	for _, e := range p.entries {
		if e.source != "" && !e.mode.IsDir() {
			paths = append(paths, e.source)
		}
	}
	return paths, err
}

func (t Tree) scan() (*packer, error) {
	p := &packer{folder: t.Folder}
	if err := p.scan(t.Exclude); err != nil {
		return p, err
	}
	for _, name := range slices.Sorted(maps.Keys(t.Attached)) {
		if err := p.attach(name, t.Attached[name], t.Exclude); err != nil {
			return p, err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(t.Generated)) {
		file := entry{name: name, mode: 0o644, content: t.Generated[name]}
		if strings.HasPrefix(file.content, "#!") {
			file.mode = 0o755
		}
		if err := p.add(file); err != nil {
			return p, err
		}
	}
	for _, path := range t.Omitted {
		p.omit(path)
	}
	return p, nil
}

// omit removes a file, under whatever names it was found.
func (p *packer) omit(path string) {
	omitted, err := os.Stat(path)
	if err != nil {
		return
	}
	p.entries = slices.DeleteFunc(p.entries, func(e entry) bool {
		info, err := os.Stat(e.source)
		if err != nil || !os.SameFile(info, omitted) {
			return false
		}
		p.rules.gitIgnored = slices.DeleteFunc(p.rules.gitIgnored, func(name string) bool { return name == e.name })
		return true
	})
}

// attach adds a file or a folder under a name.
func (p *packer) attach(name, source string, exclude []string) error {
	info, err := os.Stat(source)
	if err != nil {
		return err
	}
	if !info.IsDir() {
		return p.add(entry{name: name, mode: plainMode(info.Mode()), size: info.Size(), source: source})
	}
	inner := &packer{folder: source}
	if err := inner.scan(exclude); err != nil {
		return err
	}
	for _, file := range inner.rules.gitIgnored {
		p.rules.gitIgnored = append(p.rules.gitIgnored, filepath.Join(source, file))
	}
	for _, e := range inner.entries {
		e.name = name + "/" + e.name
		if err := p.add(e); err != nil {
			return err
		}
	}
	return nil
}

// DataDigest identifies the files of a zip other than Python modules. It is empty if the zip is invalid.
func DataDigest(packed []byte) string {
	z, err := zip.NewReader(bytes.NewReader(packed), int64(len(packed)))
	if err != nil {
		return ""
	}
	sum := sha256.New()
	for _, f := range z.File {
		if filepath.Ext(f.Name) != ".py" {
			fmt.Fprintln(sum, f.Name, f.Mode(), f.UncompressedSize64, f.CRC32)
		}
	}
	return fmt.Sprintf("%x", sum.Sum(nil))
}
