package pyproject

// Reads pylock.toml, the lock file of PEP 751. No tool exports it, and most versions of pip cannot install it. It is a
// flat list, so each package becomes a line as those of uv.lock do.

import (
	"cmp"
	"fmt"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"yr/pkg/packages"
)

type pylock struct {
	Version        string   `toml:"lock-version"`
	RequiresPython string   `toml:"requires-python"`
	DefaultGroups  []string `toml:"default-groups"`
	Packages       []pylockPackage
}

type pylockPackage struct {
	Name, Version, Marker, Index string

	VCS struct {
		Type, URL, Subdirectory string
		Commit                  string `toml:"commit-id"`
	}
	Directory, Archive, Sdist pylockFile
	Wheels                    []pylockFile
}

type pylockFile struct {
	URL, Path, Subdirectory string
	Hashes                  map[string]string
}

func (p *Project) addPylock(file string, doc *document, extras []string) error {
	var lock pylock
	if err := readTOML(file, &lock); err != nil {
		return err
	}
	if err := lock.check(doc, extras); err != nil {
		return fmt.Errorf("%s %w; write it again, or name another file with the key requirements of [tool.yr]", file, err)
	}
	l, files := &lockFile{path: file}, lockedFiles{}
	for _, locked := range lock.Packages {
		name := normalize(locked.Name)
		switch dir := locked.Directory; {
		case name == packages.SDKName:
		case dir.Path != "":
			if err := p.addLocalProject(filepath.Join(l.resolve(dir.Path), dir.Subdirectory)); err != nil {
				return err
			}
		default:
			options, line := p.locatePylocked(l, &locked)
			if line == "" {
				return fmt.Errorf("%s has neither a version nor a URL for %s; write it again", file, name)
			}
			if locked.Marker != "" {
				line += " ; " + lock.decide(locked.Marker, extras)
			}
			files.add(options, line+locked.hashes())
			p.Manifest.Locked = append(p.Manifest.Locked, name+"=="+locked.Version)
		}
	}
	p.addLockedFiles(files)
	return p.requirePython(lock.RequiresPython, file)
}

// check compares only names with the project, because the file does not record the requirements that it was made from.
func (lock *pylock) check(doc *document, extras []string) error {
	if !strings.HasPrefix(lock.Version, "1.") {
		return fmt.Errorf("has lock-version %q, and yr reads version 1", lock.Version)
	}
	declared, err := doc.optionalDependencies(extras)
	if err != nil {
		return fmt.Errorf("does not fit: %w", err)
	}
	if doc.Project != nil {
		declared = append(declared, doc.Project.Dependencies...)
	}
	for _, line := range declared {
		mayBeAbsent := strings.Contains(line, ";") || nameOf(line) == packages.SDKName
		isLocked := func(locked pylockPackage) bool { return normalize(locked.Name) == nameOf(line) }
		if !mayBeAbsent && !slices.ContainsFunc(lock.Packages, isLocked) {
			return fmt.Errorf("is out of date, because it lacks %q", line)
		}
	}
	return nil
}

var membershipTest = regexp.MustCompile(`["']([^"']*)["']\s*(not\s+)?in\s+(extras|dependency_groups)`)

// decide replaces a marker's tests of extras and groups, which pip does not know in requirements.
func (lock *pylock) decide(marker string, extras []string) string {
	chosen := map[string][]string{"extras": extras, "dependency_groups": items(normalize(strings.Join(lock.DefaultGroups, ",")))}
	return membershipTest.ReplaceAllStringFunc(marker, func(test string) string {
		match := membershipTest.FindStringSubmatch(test)
		return constantMarker(slices.Contains(chosen[match[3]], normalize(match[1])) == (match[2] == ""))
	})
}

func (p *pylockPackage) files() []pylockFile {
	return append(slices.Clip(p.Wheels), p.Sdist, p.Archive)
}

func (p *pylockPackage) hashes() (options string) {
	for _, file := range p.files() {
		for _, algorithm := range []string{"sha256", "sha384", "sha512"} {
			if hash := file.Hashes[algorithm]; hash != "" {
				options += " --hash=" + algorithm + ":" + hash
			}
		}
	}
	return options
}

// locatePylocked is like locate. The line is empty if the package cannot be found.
func (p *Project) locatePylocked(l *lockFile, locked *pylockPackage) (options, line string) {
	vcs, archive, pinned := locked.VCS, locked.Archive, locked.Name+"=="+locked.Version
	switch {
	case vcs.URL != "":
		return "", locked.Name + " @ " + vcs.Type + "+" + vcs.URL + "@" + vcs.Commit + subdirectory(vcs.Subdirectory)
	case archive.localPath() != "":
		return "", "./" + p.attachArchive(l.resolve(archive.localPath()))
	case archive.URL != "":
		return "", locked.Name + " @ " + archive.URL + subdirectory(archive.Subdirectory)
	case locked.Version == "", vcs.Type != "":
		return "", ""
	case strings.TrimSuffix(locked.Index, "/") == pypi:
		return "", pinned
	case strings.HasPrefix(locked.Index, "http"):
		return "--index-url " + locked.Index, pinned
	}
	lines := []string{"--no-index"}
	for _, file := range locked.files() {
		switch {
		case strings.HasPrefix(file.URL, pypiFiles): // the node may have a mirror
			return "", pinned
		case file.localPath() != "":
			p.attachArchive(l.resolve(file.localPath()))
			lines = append(lines, "--find-links "+archivesDir)
		case file.URL != "":
			lines = append(lines, "--find-links "+file.URL)
		}
	}
	return strings.Join(slices.Compact(lines), "\n"), pinned
}

const pypiFiles = "https://files.pythonhosted.org/"

func (f pylockFile) localPath() string {
	if location, err := url.Parse(f.URL); err == nil && location.Scheme == "file" {
		return cmp.Or(f.Path, location.Path)
	}
	return f.Path
}
