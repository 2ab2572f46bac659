package packages

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/pelletier/go-toml/v2"

	"yr/pkg/textfile"
	"yr/pkg/yr"
)

// Requirements files stay on the user's machine. Their lines are sent as the pip field of a runtime_env.

// Constraint prefixes a line from a constraints file. pip has no such option, so the node writes these lines to a file.
const Constraint = "--constraint-line="

// Locked prefixes the path of a requirements file in the working directory that was made from a lock file. The node
// installs exactly its lines, before all other requirements. The file's name must change whenever its content does.
const Locked = "--locked-file="

// SDKName is the name of yr's Python distribution. On PyPI it belongs to another project, so nodes never install it.
const SDKName = "openyuanrong"

var (
	lineEnd = regexp.MustCompile(`\r\n|[\n\r\v\f\x{85}\x{2028}\x{2029}]`)
	comment = regexp.MustCompile(`(^|[\s\p{Zs}])#.*`)
	// pathOption matches a line with a path, which is relative to the file that contains the line.
	pathOption = regexp.MustCompile(`^(?:(-[rcf])\s*|(--requirement|--constraint|--find-links)(?:=|\s+))(?:"(.+)"|'(.+)'|(\S+))$`)
)

// Requirements returns the lines of one file as pip sees them: decoded, joined where they are continued, without
// comments. Files that it includes are left to the node, which looks for them in the working directory.
func Requirements(text string) (pip []string) {
	if decoded, err := textfile.Decode("", []byte(text)); err == nil { // otherwise pip reports the invalid line
		text = string(decoded)
	}
	var begun strings.Builder
	for _, line := range lineEnd.Split(text+"\n", -1) {
		if strings.HasPrefix(strings.TrimSpace(line), "#") {
			line = ""
		}
		if start, continued := strings.CutSuffix(line, `\`); continued {
			begun.WriteString(start)
			continue
		}
		line = strings.TrimSpace(comment.ReplaceAllString(begun.String()+line, ""))
		begun.Reset()
		if line != "" {
			pip = append(pip, line)
		}
	}
	return pip
}

// ReadRequirements returns the lines of files, including the files that they name with -r and -c. From a pyproject.toml
// it reads the dependencies. top is the folder in which pip will run, or empty if that folder is not on this machine.
func ReadRequirements(top string, files ...string) ([]string, error) {
	r := requirements{top: top}
	for _, file := range files {
		if err := r.read(file, false, nil); err != nil {
			return nil, yr.Wrap("read requirements", yr.ParamInvalid, err)
		}
	}
	return r.pip, nil
}

type requirements struct {
	top   string
	pip   []string
	bytes int64 // of all files so far; a few small files can include each other many times
}

// read adds the lines of a file. within is the chain of files that include it.
func (r *requirements) read(file string, constraints bool, within []os.FileInfo) error {
	info, err := os.Stat(file)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(within, func(other os.FileInfo) bool { return os.SameFile(info, other) }) {
		return fmt.Errorf("%s includes itself; remove one of these lines", file)
	}
	if r.bytes += max(info.Size(), 1<<10); r.bytes > textfile.MaxBytes && len(within) > 0 {
		return textfile.TooLarge(file+", with the files before it,", textfile.MaxBytes)
	}
	lines, err := linesOf(file)
	if err != nil {
		return err
	}
	for _, line := range lines {
		option, path := pathOf(line, filepath.Dir(file))
		switch option {
		case "-r", "--requirement", "-c", "--constraint":
			if err := r.read(path, strings.Contains(option, "-c"), append(within, info)); err != nil {
				return fmt.Errorf("%s has %q: %w", file, line, err)
			}
			continue
		case "-f", "--find-links":
			if name, ok := r.relativePath(path); ok {
				line = option + " " + name
			}
		}
		if constraints && !strings.HasPrefix(line, "-") {
			line = Constraint + line
		}
		r.pip = append(r.pip, line)
	}
	return nil
}

// pathOf parses a line with a local path, and resolves the path relative to folder.
func pathOf(line, folder string) (option, path string) {
	m := pathOption.FindStringSubmatch(line)
	if m == nil || strings.Contains(line, "://") {
		return "", ""
	}
	path = m[3] + m[4] + m[5]
	if !filepath.IsAbs(path) {
		path = filepath.Join(folder, path)
	}
	return m[1] + m[2], path
}

// relativePath returns a path relative to r.top, quoted for pip, if the path exists inside r.top.
func (r *requirements) relativePath(path string) (string, bool) {
	top, _ := filepath.Abs(r.top)
	path, _ = filepath.Abs(path)
	name, err := filepath.Rel(top, path)
	if _, missing := os.Stat(path); missing != nil || err != nil || r.top == "" || !filepath.IsLocal(name) {
		return "", false
	}
	if strings.Contains(name, " ") {
		name = `"` + name + `"`
	}
	return name, true
}

func linesOf(file string) ([]string, error) {
	text, err := textfile.Read(file)
	if err != nil {
		return nil, err
	}
	if filepath.Ext(file) == ".toml" {
		lines, err := dependencies(string(text))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		return lines, nil
	}
	lines := Requirements(string(text))
	for _, line := range lines {
		if !utf8.ValidString(line) || strings.ContainsRune(line, 0) {
			return nil, fmt.Errorf("%s has %.60q, which is not UTF-8; save the file as UTF-8", file, line)
		}
	}
	return lines, nil
}

// dependencies returns the dependencies of a pyproject.toml as requirement lines.
func dependencies(text string) ([]string, error) {
	var file struct {
		Project *struct{ Dependencies, Dynamic []string }
		Tool    struct {
			Poetry     struct{ Dependencies map[string]any }
			Setuptools struct {
				Dynamic struct{ Dependencies struct{ File any } } // a name, or a list of them
			}
		}
	}
	if err := toml.Unmarshal([]byte(text), &file); err != nil {
		return nil, err
	}
	p := file.Project
	if p != nil && !slices.Contains(p.Dynamic, "dependencies") && (p.Dependencies != nil || file.Tool.Poetry.Dependencies == nil) {
		return p.Dependencies, nil
	}
	var lines []string
	switch named := file.Tool.Setuptools.Dynamic.Dependencies.File.(type) {
	case string:
		lines = append(lines, `-r "`+named+`"`)
	case []any:
		for _, name := range named {
			lines = append(lines, fmt.Sprintf(`-r "%v"`, name))
		}
	default:
		return nil, errors.New("its [project] lists no dependencies; export them to a requirements.txt, or install the project itself with `--pip .`")
	}
	return lines, nil
}
