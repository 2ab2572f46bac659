package pyproject

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"yr/pkg/packages"
)

// Chooses where a release's packages come from: a requirements file, a lock file, or the project's dependencies.

// requirement matches the name, the extras and the version specifier of a requirement.
var requirement = regexp.MustCompile(`^\s*([\w.-]*)\s*(?:\[([^\]]*)\])?([^;]*)`)

func nameOf(line string) string { return normalize(requirement.FindStringSubmatch(line)[1]) }

func (p *Project) addDependencies(doc *document, s settings) error {
	folder := p.Tree.Folder
	if s.requirements != "" {
		return p.addNamedFile(filepath.Join(folder, s.requirements), doc, s.extras)
	}
	root, rootDoc, err := workspaceOf(folder, doc)
	if err != nil {
		return err
	}
	isProject := doc.Project != nil || doc.Tool.Poetry != nil
	uvLock, pylock := filepath.Join(root, "uv.lock"), filepath.Join(folder, "pylock.toml")
	switch {
	case isProject && p.hasInput(uvLock):
		l := &lockFile{path: uvLock, root: rootDoc}
		if err := readTOML(l.path, l); err != nil {
			return err
		}
		return p.addLocked(l, doc, s.extras)
	case isProject && p.hasInput(filepath.Join(folder, "poetry.lock")):
		return p.addPoetryLock(s.extras)
	case p.hasInput(pylock):
		return p.addPylock(pylock, doc, s.extras)
	}
	if file := filepath.Join(folder, "requirements.txt"); p.hasInput(file) {
		if !doc.declaresDependencies() && len(s.extras) == 0 && !p.Manifest.HasImage() { // an image may be built from it
			return p.addNamedFile(file, doc, nil)
		}
		if doc.Tool.Setuptools.Dynamic["dependencies"] == nil { // which usually names that file
			p.warnf(`requirements.txt is not installed; to use it, set requirements = "requirements.txt" in [tool.yr]`)
		}
	}
	if !isProject {
		return nil
	}
	return p.addUnlocked(doc, rootDoc, s.extras)
}

// hasInput reports whether a file exists, and lets `yr deploy --watch` notice its changes.
func (p *Project) hasInput(file string) bool {
	p.Inputs = append(p.Inputs, file)
	_, err := os.Stat(file)
	return !errors.Is(err, os.ErrNotExist)
}

// declaresDependencies reports whether pyproject.toml has a list of dependencies, or names the files that have them.
func (doc *document) declaresDependencies() bool {
	return doc.Project != nil && (doc.Project.Dependencies != nil || doc.Tool.Setuptools.Dynamic["dependencies"] != nil)
}

func (p *Project) addNamedFile(file string, doc *document, extras []string) (err error) {
	p.Inputs = append(p.Inputs, file)
	if isPylock, _ := filepath.Match("pylock*.toml", filepath.Base(file)); isPylock {
		return p.addPylock(file, doc, extras)
	}
	p.Manifest.Pip, err = packages.ReadRequirements(p.Tree.Folder, file)
	p.lockHashedRequirements()
	return errors.Join(err, p.attachOutsideFolders(file))
}

// outsidePath matches a requirement whose path leaves the project, and the extras or markers after the path.
var outsidePath = regexp.MustCompile(`^(?:(?:-e|--editable)[\s=]*)?(\.\.(?:/[^\[;]*?)?)(\s*[\[;].*)?$`)

// attachOutsideFolders uploads the folders of requirements such as "-e ../lib", so that nodes can install them.
func (p *Project) attachOutsideFolders(file string) error {
	for i, line := range p.Manifest.Pip {
		match := outsidePath.FindStringSubmatch(line)
		if match == nil {
			continue
		}
		folder := filepath.Join(p.Tree.Folder, match[1])
		if !isDir(folder) {
			return fmt.Errorf("%s has %q, and %s is no folder; correct the path, or copy that file into the project", file, line, folder)
		}
		name := fmt.Sprintf("%s/local/%d-%s", addedDir, i, nameOf(filepath.Base(folder)))
		p.Tree.Attached[name], p.Manifest.Pip[i] = folder, "./"+name+match[2]
	}
	return nil
}

// lockHashedRequirements moves requirements that all have hashes to a locked file. Otherwise pip would refuse the web
// server's packages, which yr adds without hashes.
func (p *Project) lockHashedRequirements() {
	var options, pinned, names []string
	for _, line := range p.Manifest.Pip {
		needsNode := strings.Contains(line, "${") || strings.HasPrefix(line, packages.Constraint)
		switch {
		case needsNode, nameOf(line) == packages.SDKName:
			return
		case strings.HasPrefix(line, "-"):
			options = append(options, line)
		case strings.Contains(line, "--hash"):
			pinned, names = append(pinned, line), append(names, strings.Fields(line)[0])
		default:
			return
		}
	}
	if len(pinned) > 0 {
		p.Manifest.Pip, p.Manifest.Locked = nil, names
		p.addLockedFiles(lockedFiles{strings.Join(options, "\n"): strings.Join(pinned, "\n") + "\n"})
	}
}

// workspaceOf returns the root of the uv workspace that has the project as a member, or else the project itself.
func workspaceOf(folder string, own *document) (string, *document, error) {
	for dir := folder; dir != "/" && own.Tool.UV.Workspace == nil; {
		dir = filepath.Dir(dir)
		doc := new(document)
		err := readTOML(filepath.Join(dir, fileName), doc)
		if err != nil && !errors.Is(err, os.ErrNotExist) && !errors.Is(err, os.ErrPermission) {
			return "", nil, err
		}
		member, _ := filepath.Rel(dir, folder)
		if w := doc.Tool.UV.Workspace; w != nil && matchesAny(w.Members, member) && !matchesAny(w.Exclude, member) {
			return dir, doc, nil
		}
	}
	return folder, own, nil
}

// matchesAny matches a path against globs, in which ** stands for any number of folders.
func matchesAny(globs []string, name string) bool {
	for _, glob := range globs {
		for depth := range strings.Count(name, "/") + 2 {
			expanded := strings.ReplaceAll(glob, "**", "."+strings.Repeat("/*", depth))
			if ok, _ := filepath.Match(filepath.Clean(expanded), name); ok {
				return true
			}
		}
	}
	return false
}

func (p *Project) addUnlocked(doc, root *document, extras []string) error {
	lines, err := packages.ReadRequirements(p.Tree.Folder, filepath.Join(p.Tree.Folder, fileName))
	if err != nil {
		return fmt.Errorf("%w; the key requirements of [tool.yr] names such a file", err)
	}
	optional, err := doc.optionalDependencies(extras)
	if err != nil {
		return err
	}
	p.Manifest.Pip = append(lines, optional...)
	if len(p.Manifest.Pip) > 0 && len(doc.Tool.UV.Index)+len(root.Tool.UV.Index) > 0 {
		return errors.New("[tool.uv.index] is followed only through uv.lock, and there is none; run `uv lock`")
	}
	for _, line := range p.Manifest.Pip {
		// pip would take a stranger's package of the same name from PyPI.
		if name := nameOf(line); name != packages.SDKName && (doc.hasSource(name) || root.hasSource(name)) {
			return fmt.Errorf("%s is in [tool.uv.sources], which is followed only through uv.lock, and there is none; run `uv lock`", name)
		}
	}
	return nil
}

func (doc *document) hasSource(name string) bool {
	for other := range doc.Tool.UV.Sources {
		if normalize(other) == name {
			return true
		}
	}
	return false
}

// optionalDependencies returns the requirements of extras, including the project's own extras that they name.
func (doc *document) optionalDependencies(extras []string) (lines []string, _ error) {
	groups := map[string][]string{}
	if doc.Project != nil {
		for name, group := range doc.Project.Extras {
			groups[normalize(name)] = group
		}
	}
	extras = slices.Clone(extras)
	for i := 0; i < len(extras); i++ {
		group, ok := groups[extras[i]]
		if !ok {
			return nil, fmt.Errorf("the extra %q is not in [project.optional-dependencies]", extras[i])
		}
		if slices.Contains(extras[:i], extras[i]) {
			continue
		}
		for _, line := range group {
			if nameOf(line) == normalize(doc.Project.Name) {
				extras = append(extras, items(normalize(requirement.FindStringSubmatch(line)[2]))...)
			} else {
				lines = append(lines, line)
			}
		}
	}
	return lines, nil
}

// items returns the sorted items of a comma-separated list, without spaces.
func items(list string) []string {
	return slices.Sorted(strings.FieldsSeq(strings.NewReplacer(" ", "", ",", " ").Replace(list)))
}
