// Package pyproject turns a project's pyproject.toml and lock file into the manifest and the upload of a release.
// The deploying machine needs only the yr binary, and Poetry for a poetry.lock.
package pyproject

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"yr/pkg/packages"
	"yr/pkg/textfile"
	"yr/pkg/yr"
	"yr/workloads/appspec"
)

const (
	fileName = "pyproject.toml"
	// addedDir holds the files of an upload that are not in the project's folder.
	addedDir    = ".yr"
	metadataDir = addedDir + "/metadata"
)

// neverUploaded are left out unless the key exclude brings them back with "!".
var neverUploaded = []string{".env", ".env.*", ".envrc", "/" + addedDir}

// Project is an application as its folder describes it.
type Project struct {
	Name     string
	Manifest appspec.Manifest // without Package
	Tree     packages.Tree
	Inputs   []string // files that were read, and that Tree may lack
	Warnings []string
}

func (p *Project) warnf(format string, args ...any) {
	p.Warnings = append(p.Warnings, fmt.Sprintf(format, args...))
}

// document holds the parts of a pyproject.toml that a release needs.
type document struct {
	Project *struct {
		Name, Version  string
		RequiresPython string `toml:"requires-python"`
		Dependencies   []string
		Scripts        any
		Extras         map[string][]string `toml:"optional-dependencies"`
	}
	Tool struct {
		Yr         map[string]any
		Poetry     map[string]any
		Setuptools struct{ Dynamic map[string]any }
		UV         struct {
			Sources   map[string]any
			Workspace *struct{ Members, Exclude []string }
			FindLinks []string `toml:"find-links"`
			Index     []struct{ URL, Format string }
		}
	}
}

// Name returns the name of the application in a folder.
func Name(folder string) (string, error) {
	doc, err := readApplication(folder)
	if err != nil {
		return "", yr.Wrap("read the project", yr.ParamInvalid, err)
	}
	return doc.applicationName(), nil
}

// Read reads the project in a folder.
func Read(folder string) (*Project, error) {
	p, err := read(folder)
	return p, yr.Wrap("read the project", yr.ParamInvalid, err)
}

func read(folder string) (*Project, error) {
	doc, err := readApplication(folder)
	if err != nil {
		return nil, err
	}
	s, err := readSettings(doc.Tool.Yr)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Join(folder, fileName), err)
	}
	if folder, err = filepath.Abs(folder); err != nil {
		return nil, err
	}
	if folder, err = filepath.EvalSymlinks(folder); err != nil {
		return nil, err
	}
	p := &Project{Name: doc.applicationName(), Manifest: s.manifest, Tree: packages.Tree{
		Folder: folder, Exclude: slices.Concat(neverUploaded, s.exclude), Attached: map[string]string{}, Generated: map[string]string{},
	}}
	for _, dir := range p.Manifest.ImportPaths {
		if !filepath.IsLocal(dir) || !isDir(filepath.Join(folder, dir)) {
			return nil, fmt.Errorf("tool.yr.paths has %q, which is not a folder inside the project", dir)
		}
	}
	if p.Manifest.ImportPaths == nil && isDir(filepath.Join(folder, "src")) {
		p.addImportPath("src")
	}
	if doc.Project != nil {
		p.addMetadata(doc.Project.Name, doc.Project.Version)
	}
	p.addScripts(doc)
	if err := p.addPython(doc); err != nil {
		return nil, err
	}
	return p, p.addDependencies(doc, s)
}

func readApplication(folder string) (*document, error) {
	file, doc := filepath.Join(folder, fileName), new(document)
	err := readTOML(file, doc)
	onlyEdition := len(doc.Tool.Yr) == 1 && doc.Tool.Yr[editionKey] != nil // a project of scripts
	if errors.Is(err, os.ErrNotExist) || err == nil && (doc.Tool.Yr == nil || onlyEdition) {
		return nil, fmt.Errorf("there is no %s that declares anything in [tool.yr]; `yr new app` writes one, and docs/applications.md describes it", file)
	}
	return doc, err
}

func readTOML(file string, into any) error {
	var limit int64 = textfile.MaxLockBytes
	if filepath.Base(file) == fileName {
		limit = textfile.MaxBytes
	}
	text, err := textfile.ReadUpTo(file, limit)
	if err != nil {
		return err
	}
	err = toml.Unmarshal(text, into)
	if wrong, ok := errors.AsType[*toml.DecodeError](err); ok {
		line, _ := wrong.Position()
		file += fmt.Sprint(", line ", line)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	return nil
}

func (doc *document) applicationName() string {
	name, _ := doc.Tool.Yr["name"].(string)
	if name == "" && doc.Project != nil {
		return normalize(doc.Project.Name)
	}
	return name
}

var separators = regexp.MustCompile(`[-_.]+`)

// normalize returns the name of a distribution or an extra as PEP 503 spells it.
func normalize(name string) string { return separators.ReplaceAllString(strings.ToLower(name), "-") }

func isDir(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.IsDir()
}

func (p *Project) addImportPath(dir string) {
	if !slices.Contains(p.Manifest.ImportPaths, dir) {
		p.Manifest.ImportPaths = append(p.Manifest.ImportPaths, dir)
	}
}

// addMetadata lets importlib.metadata find a distribution that is uploaded instead of being installed.
func (p *Project) addMetadata(name, version string) {
	if name = nameOf(name); name == "" {
		return
	}
	file := path.Join(metadataDir, strings.ReplaceAll(name, "-", "_")+".dist-info", "METADATA")
	p.Tree.Generated[file] = fmt.Sprintf("Metadata-Version: 2.1\nName: %s\nVersion: %s\n", name, cmp.Or(version, "0"))
	p.addImportPath(metadataDir)
}
