package pyproject

// Finds the versions of Python that a project allows.

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"yr/pkg/packages"
	"yr/pkg/pyversion"
	"yr/pkg/textfile"
)

// pinnedVersion matches a line of .python-version, as pyenv and uv write it.
var pinnedVersion = regexp.MustCompile(`^(?:c?python[-@]?)?(\d\.\d+)($|[.\s-]|(a|b|rc)\d)`)

// addPython combines what the project requires with the minor version that it chooses.
func (p *Project) addPython(doc *document) error {
	if doc.Project != nil {
		if err := p.requirePython(doc.Project.RequiresPython, "requires-python"); err != nil {
			return err
		}
	}
	dependencies, _ := doc.Tool.Poetry["dependencies"].(map[string]any)
	if constraint, ok := dependencies["python"].(string); ok {
		if err := p.requirePython(fromPoetry(constraint), "tool.poetry.dependencies.python"); err != nil {
			p.warnf("%v. It is ignored, so set python in [tool.yr]", err)
		}
	}
	if minor, isSet := strings.CutPrefix(p.Manifest.Runtime, "python"); isSet {
		return p.requirePython("=="+minor+".*", "tool.yr.python")
	}
	if p.Manifest.HasImage() { // which is a more specific choice than the developers' own Python
		return nil
	}
	root, _, err := workspaceOf(p.Tree.Folder, doc)
	if err != nil {
		return err
	}
	for _, dir := range []string{p.Tree.Folder, root} {
		if err := p.readPythonVersion(filepath.Join(dir, ".python-version")); !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return nil
}

func (p *Project) readPythonVersion(file string) error {
	p.Inputs = append(p.Inputs, file)
	text, err := textfile.ReadUpTo(file, textfile.MaxShortBytes)
	if err != nil {
		return err
	}
	match := pinnedVersion.FindStringSubmatch(strings.Join(packages.Requirements(string(text)), " "))
	if match == nil {
		p.warnf("%s is ignored, because it names no version such as 3.12; set python in [tool.yr]", file)
		return nil
	}
	return p.requirePython("=="+match[1]+".*", file)
}

// requirePython narrows the versions that the release may run on.
func (p *Project) requirePython(text, source string) error {
	own, err := pyversion.Parse(text)
	if err != nil {
		return fmt.Errorf("%s: %w", source, err)
	}
	if len(own.Minors()) == 0 {
		return fmt.Errorf("%s asks for Python %s, and yr needs 3.9 or newer; change it", source, text)
	}
	combined := strings.Trim(p.Manifest.Python+","+text, ",")
	if all, _ := pyversion.Parse(combined); len(all.Minors()) == 0 {
		return fmt.Errorf("%s asks for Python %s, but the project also requires %s; change one of them",
			source, text, p.Manifest.Python)
	}
	p.Manifest.Python = combined
	return nil
}

var (
	poetryCaret = regexp.MustCompile(`\^\s*`)
	poetryTilde = regexp.MustCompile(`~\s*(\d+\.\d+)`)
	poetryExact = regexp.MustCompile(`^(\d+\.\d+)(\.\d+|\.\*)?$`)
	poetrySpace = regexp.MustCompile(`([\d*])\s+([<>!=])`)
)

// fromPoetry translates Poetry's constraint on Python 3 to PEP 440.
func fromPoetry(constraint string) string {
	if constraint == "*" {
		return ""
	}
	constraint = poetryExact.ReplaceAllString(constraint, "==${1}.*")
	constraint = poetryCaret.ReplaceAllString(constraint, ">=")
	constraint = poetryTilde.ReplaceAllString(constraint, "==${1}.*,>=${1}")
	return poetrySpace.ReplaceAllString(constraint, "$1,$2")
}
