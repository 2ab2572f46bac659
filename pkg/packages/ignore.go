package packages

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/git-pkgs/gitignore"

	"yr/pkg/textfile"
	"yr/pkg/yr"
)

// Files are excluded from a package by the rules of gitignore.

const (
	ignoreFile    = ".yrignore"
	maxIgnoreFile = 1 << 20
)

// patterns holds the patterns read so far from all ignore files with the same name.
type patterns struct {
	*gitignore.Matcher
	file string
	base string // the packed folder's path from the top of its repository
}

func newPatterns(file string) *patterns { return &patterns{Matcher: gitignore.New(""), file: file} }

// excludePatterns parses the patterns of the command line.
func excludePatterns(exclude []string) (*patterns, error) {
	p := newPatterns("")
	for _, pattern := range exclude {
		clean := path.Clean(pattern) // shells complete to ./data
		if strings.HasSuffix(pattern, "/") {
			clean += "/"
		}
		if strings.HasPrefix(clean, "#") { // an argument is never a comment
			clean = `\` + clean
		}
		p.AddPatterns([]byte(clean), "")
		if len(p.Errors()) > 0 {
			return nil, fmt.Errorf("%q is no pattern of gitignore, such as *.csv, /.env or **/raw/", pattern)
		}
	}
	return p, nil
}

// read adds the ignore file of a folder, if there is one. dir is that folder's path relative to the packed folder.
func (p *patterns) read(folder fs.FS, dir string) error {
	name := path.Join(dir, p.file)
	info, err := fs.Stat(folder, p.file)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case !info.Mode().IsRegular() || info.Size() > maxIgnoreFile:
		return fmt.Errorf("%s is no file of up to %d MiB", name, maxIgnoreFile>>20)
	}
	text, err := fs.ReadFile(folder, p.file)
	if err != nil {
		return err
	}
	if text, err = textfile.Decode(name, text); err != nil || p.file == ignoreFile && !utf8.Valid(text) {
		return fmt.Errorf("%s %w", name, textfile.ErrEncoding)
	}
	lines := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(text))
	p.AddPatternsWithSource([]byte(lines), path.Join("/", p.base, dir)[1:], name)
	if wrong := p.Errors(); len(wrong) > 0 {
		return wrong[0]
	}
	return nil
}

// readAbove adds the ignore files between the root of a git repository and a folder inside it.
func (p *patterns) readAbove(folder string) error {
	top, err := filepath.Abs(folder)
	if err != nil {
		return err
	}
	var above []string
	base := ""
	for !exists(filepath.Join(top, ".git")) {
		if top == "/" {
			return nil
		}
		base, top = path.Join(filepath.Base(top), base), filepath.Dir(top)
		above = append(above, top)
	}
	p.base = base
	for up, dir := range slices.Backward(above) {
		err = errors.Join(err, p.read(os.DirFS(dir), strings.Repeat("../", up+1)))
	}
	return err
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// match takes a path relative to the packed folder.
func (p *patterns) match(name string, isDir bool) gitignore.MatchResult {
	name = path.Join(p.base, name)
	if isDir {
		name += "/"
	}
	return p.MatchDetail(name)
}

// rules select the files of one package.
type rules struct {
	exclude, ignore, git *patterns
	gitIgnored           []string // files that are packed although git ignores them
}

func newRules(exclude []string) (*rules, error) {
	p, err := excludePatterns(exclude)
	return &rules{exclude: p, ignore: newPatterns(ignoreFile), git: newPatterns(".gitignore")}, err
}

// inherit reads the rules of the parent folders.
func (r *rules) inherit(folder string) error {
	_ = r.git.readAbove(folder) // needed only for a warning
	err := r.ignore.readAbove(folder)
	// The user named this folder, so patterns that match the folder itself or its parents do not apply.
	for dir := r.ignore.base; dir != "" && dir != "."; dir = path.Dir(dir) {
		r.ignore.AddPatterns([]byte("!/"+literal.Replace(dir)+"/"), "")
	}
	return err
}

// literal escapes a path for use as a pattern.
var literal = strings.NewReplacer(`\`, `\\`, "*", `\*`, "?", `\?`, "[", `\[`, "\n", "?")

// enter reads the rules of a folder. The rules of its parents must have been read.
func (r *rules) enter(folder fs.FS, dir string) error {
	_ = r.git.read(folder, dir) // needed only for a warning
	return r.ignore.read(folder, dir)
}

// includes reports whether a path is packed. The command line overrides ignore files, as in git.
func (r *rules) includes(name string, isDir bool) bool {
	verdict := r.exclude.match(name, isDir)
	if !verdict.Matched {
		verdict = r.ignore.match(name, isDir)
	}
	if !verdict.Ignored && !isDir && r.git.match(name, false).Ignored {
		r.gitIgnored = append(r.gitIgnored, name)
	}
	return !verdict.Ignored
}

// Filter applies the rules of Pack to an existing zip. If no file is excluded, the zip is returned unchanged.
func Filter(packed []byte, exclude ...string) (Packed, error) {
	r, err := newRules(exclude)
	if err == nil {
		packed, err = r.filter(packed)
	}
	return Packed{Zip: packed, GitIgnored: r.gitIgnored}, yr.Wrap("read the zip", yr.ParamInvalid, err)
}

func (r *rules) filter(packed []byte) ([]byte, error) {
	in, err := zip.NewReader(bytes.NewReader(packed), int64(len(packed)))
	if err != nil {
		return packed, nil //nolint:nilerr // Store.Put says what is wrong with it
	}
	var dirs []string
	for _, f := range in.File {
		if dir, file := path.Split(path.Clean(f.Name)); file == r.ignore.file || file == r.git.file {
			dirs = append(dirs, dir)
		}
	}
	slices.Sort(dirs)
	for _, dir := range slices.Compact(dirs) {
		folder, err := fs.Sub(in, path.Clean(dir))
		if err == nil {
			err = r.enter(folder, dir)
		}
		if err != nil {
			return nil, err
		}
	}
	files := slices.DeleteFunc(slices.Clone(in.File), func(f *zip.File) bool { return !r.includes(path.Clean(f.Name), f.FileInfo().IsDir()) })
	if len(files) == len(in.File) {
		return packed, nil
	}
	var filtered bytes.Buffer
	out := zip.NewWriter(&filtered)
	for _, f := range files {
		if f.FileInfo().IsDir() { // some tools deflate folder entries, which Copy rejects
			_, err = out.CreateHeader(&f.FileHeader)
		} else {
			err = out.Copy(f)
		}
		if err != nil {
			return nil, err
		}
	}
	err = out.Close()
	return filtered.Bytes(), err
}
