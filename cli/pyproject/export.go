package pyproject

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"yr/pkg/packages"
)

// Turns the packages of uv.lock into requirements files in the upload, so that nodes and images need no uv.

const pypi = "https://pypi.org/simple"

// addLocked writes one file for each index, so that no package is looked for in an index that it was not locked from.
func (p *Project) addLocked(l *lockFile, doc *document, extras []string) error {
	if l.Version != 1 {
		return fmt.Errorf("%s has format %d, and yr reads format 1; `uv export` writes a file for the key requirements", l.path, l.Version)
	}
	at := slices.IndexFunc(l.Packages, func(locked *lockedPackage) bool { return l.folderOf(locked) == p.Tree.Folder })
	if at < 0 {
		return l.stale("this project")
	}
	optional, err := doc.optionalDependencies(extras)
	if err != nil {
		return err
	}
	if err := l.checkFresh(l.Packages[at], optional); err != nil {
		return err
	}
	needed, err := l.closure(l.Packages[at], extras)
	if err != nil {
		return err
	}
	files := lockedFiles{}
	for _, locked := range l.Packages {
		when, ok := needed[feature{of: locked}]
		switch {
		case !ok:
		case l.folderOf(locked) != "":
			err = errors.Join(err, p.addSourceTree(l, locked))
		default:
			files.add(p.export(l, locked, when))
			p.Manifest.Locked = append(p.Manifest.Locked, locked.Name+"=="+locked.Version)
		}
	}
	p.addLockedFiles(files)
	return err
}

// lockedFiles has the requirements of each file, by the lines that precede them.
type lockedFiles map[string]string

func (files lockedFiles) add(header, line string) {
	if !strings.Contains(line, "--hash=") { // pip wants hashes for all lines of a file, or for none
		header += "\n# without hashes"
	}
	files[header] += line + "\n"
}

func (p *Project) addLockedFiles(files lockedFiles) {
	for _, header := range slices.Sorted(maps.Keys(files)) {
		text := header + "\n" + files[header]
		name := fmt.Sprintf("%s/locked-%.12x.txt", addedDir, sha256.Sum256([]byte(text)))
		p.Tree.Generated[name] = text
		p.Manifest.Pip = append(p.Manifest.Pip, packages.Locked+name)
	}
}

// addSourceTree makes a workspace member or a path dependency importable from the upload.
func (p *Project) addSourceTree(l *lockFile, locked *lockedPackage) error {
	folder, doc := l.folderOf(locked), new(document)
	if err := readTOML(filepath.Join(folder, fileName), doc); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if doc.Project != nil {
		if err := l.checkFresh(locked, doc.Project.Dependencies); err != nil {
			return err
		}
	}
	p.addFolder(folder, locked.Name, locked.Version)
	return nil
}

// addLocalProject is like addSourceTree, for a lock file that has only the path.
func (p *Project) addLocalProject(folder string) error {
	doc := new(document)
	if err := readTOML(filepath.Join(folder, fileName), doc); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	name, _ := doc.Tool.Poetry["name"].(string)
	version, _ := doc.Tool.Poetry["version"].(string)
	if doc.Project != nil {
		name, version = doc.Project.Name, doc.Project.Version
	}
	p.addFolder(folder, nameOf(cmp.Or(name, filepath.Base(folder))), version)
	return nil
}

func (p *Project) addFolder(folder, distribution, version string) {
	if folder == p.Tree.Folder {
		return
	}
	name, _ := filepath.Rel(p.Tree.Folder, folder)
	if !filepath.IsLocal(name) {
		name = path.Join(addedDir, "local", distribution)
		p.Tree.Attached[name] = folder
	}
	if isDir(filepath.Join(folder, "src")) {
		name += "/src"
	}
	p.addImportPath(name)
	p.addMetadata(distribution, version)
}

// export returns the requirement of a package, and the lines with which its file begins.
func (p *Project) export(l *lockFile, locked *lockedPackage, when condition) (header, line string) {
	header, line = p.locate(l, locked)
	if marker := when.marker(); marker != "" {
		line += " ; " + marker
	}
	hashes := ""
	for _, file := range locked.artifacts() {
		if strings.HasPrefix(file.Hash, "sha") {
			hashes += " --hash=" + file.Hash
		}
	}
	return header, line + hashes
}

func (p *lockedPackage) artifacts() []artifact { return append(slices.Clip(p.Wheels), p.Sdist) }

// locate returns the options and the requirement with which pip finds a package. Local files are added to the upload.
func (p *Project) locate(l *lockFile, locked *lockedPackage) (options, line string) {
	s, pinned := locked.Source, locked.Name+"=="+locked.Version
	switch {
	case s.Git != "":
		return "", locked.Name + " @ " + gitURL(s.Git)
	case s.URL != "":
		return "", locked.Name + " @ " + s.URL + subdirectory(s.Subdirectory)
	case s.Path != "":
		return "", "./" + p.attachArchive(l.resolve(s.Path))
	case strings.TrimSuffix(s.Registry, "/") == pypi: // the node may have a mirror
		return "", pinned
	case l.isFlatIndex(s.Registry):
		return "--find-links " + s.Registry, pinned
	case strings.Contains(s.Registry, "://"):
		return "--index-url " + s.Registry, pinned
	}
	for _, file := range locked.artifacts() {
		if filepath.IsAbs(file.Path) {
			p.attachArchive(file.Path)
		} else if file.Path != "" {
			p.attachArchive(l.resolve(filepath.Join(s.Registry, file.Path)))
		}
	}
	return "--no-index\n--find-links " + archivesDir, pinned
}

const archivesDir = addedDir + "/archives"

func (p *Project) attachArchive(file string) (name string) {
	name = path.Join(archivesDir, filepath.Base(file))
	p.Tree.Attached[name] = file
	return name
}

// isFlatIndex reports whether a registry is a web page of links to files.
func (l *lockFile) isFlatIndex(registry string) bool {
	flat := slices.Contains(l.root.Tool.UV.FindLinks, registry)
	for _, index := range l.root.Tool.UV.Index {
		flat = flat || index.URL == registry && index.Format == "flat"
	}
	return flat && strings.Contains(registry, "://")
}

// gitURL converts uv's REPOSITORY?OPTIONS#COMMIT to pip's form.
func gitURL(locked string) string {
	rest, commit, _ := strings.Cut(locked, "#")
	repository, query, _ := strings.Cut(rest, "?")
	options, _ := url.ParseQuery(query)
	return "git+" + repository + "@" + commit + subdirectory(options.Get("subdirectory"))
}

func subdirectory(name string) string {
	if name == "" {
		return ""
	}
	return "#subdirectory=" + name
}
