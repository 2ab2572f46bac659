package pyproject

import (
	"cmp"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"yr/pkg/packages"
)

// Reads uv.lock, and finds the packages that a project needs and the environment markers under which it needs them.

type lockFile struct {
	Version  int
	Packages []*lockedPackage `toml:"package"`

	path string
	root *document // the pyproject.toml beside the lock file
}

type lockedPackage struct {
	Name, Version string
	Source        source
	Dependencies  []dependency
	Extras        map[string][]dependency `toml:"optional-dependencies"`
	Sdist         artifact
	Wheels        []artifact
	Metadata      struct {
		Declared []declared `toml:"requires-dist"`
	}
}

// source has one field set, except that URL may have a Subdirectory.
type source struct{ Registry, Git, URL, Subdirectory, Path, Directory, Editable, Virtual string }

type artifact struct{ Path, Hash string }

// dependency has a version and a source only if several packages have its name.
type dependency struct {
	Name, Version, Marker string
	Source                source
	Extra                 []string
}

// declared is a requirement as the project's pyproject.toml had it when it was locked.
type declared struct {
	Name, Specifier string
	Extras          []string
}

// resolve returns the path on this machine of a path in the lock file.
func (l *lockFile) resolve(name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(filepath.Dir(l.path), name)
}

// folderOf returns the folder of a package that is a source tree on this machine, and "" for other packages.
func (l *lockFile) folderOf(p *lockedPackage) string {
	if dir := cmp.Or(p.Source.Editable, p.Source.Virtual, p.Source.Directory); dir != "" {
		return l.resolve(dir)
	}
	return ""
}

func (l *lockFile) find(d dependency) *lockedPackage {
	for _, p := range l.Packages {
		if p.Name == d.Name && cmp.Or(d.Version, p.Version) == p.Version && cmp.Or(d.Source, p.Source) == p.Source {
			return p
		}
	}
	return nil
}

func (l *lockFile) stale(missing string) error {
	return fmt.Errorf("%s is out of date, because it lacks %s; run `uv lock`", l.path, missing)
}

var (
	// plainSpecifier matches the version specifiers that uv stores as they were written.
	plainSpecifier = regexp.MustCompile(`^[<>=!~ ,.*\d]*$`)
	leadingZeros   = regexp.MustCompile(`\b0+(\d)`)
	trailingZeros  = regexp.MustCompile(`(\.0)+ *(,|$)`)
)

// checkFresh fails if a requirement was added to a project or changed since the project was locked.
func (l *lockFile) checkFresh(p *lockedPackage, requirements []string) error {
	bounds := func(specifier string) []string {
		return items(trailingZeros.ReplaceAllString(leadingZeros.ReplaceAllString(specifier, "$1"), ","))
	}
	for _, line := range requirements {
		match, name := requirement.FindStringSubmatch(line), nameOf(line)
		found := l.find(dependency{Name: name})
		hasComparableVersion := found != nil && found.Source.Registry != "" && plainSpecifier.MatchString(match[3])
		isLocked := func(d declared) bool {
			sameExtras := slices.Equal(items(strings.Join(d.Extras, ",")), items(normalize(match[2])))
			return d.Name == name && sameExtras && (!hasComparableVersion || slices.Equal(bounds(d.Specifier), bounds(match[3])))
		}
		if name != packages.SDKName && !slices.ContainsFunc(p.Metadata.Declared, isLocked) {
			return l.stale(fmt.Sprintf("the requirement %q of %s", line, p.Name))
		}
	}
	return nil
}

// condition holds if all markers of any one of its alternatives hold.
type condition [][]string

// with adds an alternative, and reports whether the condition holds in more cases than before.
func (c condition) with(markers []string) (condition, bool) {
	if slices.ContainsFunc(c, func(other []string) bool { return isSubset(other, markers) }) {
		return c, false
	}
	return append(slices.DeleteFunc(c, func(other []string) bool { return isSubset(markers, other) }), markers), true
}

func isSubset(part, whole []string) bool {
	return !slices.ContainsFunc(part, func(marker string) bool { return !slices.Contains(whole, marker) })
}

// marker returns the condition in the syntax of PEP 508, or "" if the condition always holds.
func (c condition) marker() string {
	var alternatives []string
	for _, markers := range c {
		alternatives = append(alternatives, strings.Join(markers, " and "))
	}
	return strings.Join(alternatives, " or ")
}

// feature is a package itself, or one of its extras.
type feature struct {
	of    *lockedPackage
	extra string
}

// closure returns the features that a project with extras needs. Development groups and yr itself are left out.
func (l *lockFile) closure(project *lockedPackage, extras []string) (map[feature]condition, error) {
	type step struct {
		feature
		markers []string
	}
	var queue []step
	enqueue := func(p *lockedPackage, extras, markers []string) {
		for _, extra := range append([]string{""}, extras...) {
			isSDK := p.Name == packages.SDKName && extra == ""
			if !isSDK {
				queue = append(queue, step{feature{p, extra}, markers})
			}
		}
	}
	needed := map[feature]condition{}
	for enqueue(project, extras, nil); len(queue) > 0; queue = queue[1:] {
		at := queue[0]
		wider, changed := needed[at.feature].with(at.markers)
		if !changed {
			continue
		}
		needed[at.feature] = wider
		dependencies := at.of.Dependencies
		if at.extra != "" {
			dependencies = at.of.Extras[at.extra]
		}
		for _, d := range dependencies {
			p, markers := l.find(d), slices.Clip(at.markers)
			if p == nil {
				return nil, l.stale("the package " + d.Name)
			}
			if d.Marker != "" {
				markers = append(markers, "("+decideExtras(d.Marker, project.Name, extras)+")")
			}
			enqueue(p, d.Extra, markers)
		}
	}
	return needed, nil
}

var extraTest = regexp.MustCompile(`extra (==|!=) '([^']*)'`)

// decideExtras replaces the tests by which uv tells conflicting extras apart with tests that are always true or false.
func decideExtras(marker, project string, extras []string) string {
	return extraTest.ReplaceAllStringFunc(marker, func(test string) string {
		match, own := extraTest.FindStringSubmatch(test), fmt.Sprintf("%d-%s", len(project), project)
		chosen := match[2] == "project-"+own || slices.Contains(extras, strings.TrimPrefix(match[2], "extra-"+own+"-"))
		return constantMarker(chosen == (match[1] == "=="))
	})
}

func constantMarker(holds bool) string {
	if holds {
		return "python_version >= '0'"
	}
	return "python_version < '0'"
}
