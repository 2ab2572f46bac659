// Package codecopy decides whether a worker loads a program's code from the program's own paths or from the node's
// copy of its upload, and whether that copy can run here. pkg/code is the program's side.
package codecopy

import (
	"cmp"
	"path/filepath"
	"slices"

	"yr/agent/launch/language"
	"yr/pkg/code"
)

// Copy is a part that the node has unpacked.
type Copy struct {
	code.Part
	Dir string // the folder of its package
}

// Original returns the file or folder that the program has packed.
func (c Copy) Original() string { return cmp.Or(c.File, c.Path) }

// Unpacked returns the file or folder that replaces the original.
func (c Copy) Unpacked() string { return filepath.Join(c.Dir, c.Name) }

// Needed returns those copies of one language that a worker must use, because this node lacks their originals or has
// other contents there. The parts of one code path are returned together. exact is the rule code-follows.
func (c *Comparer) Needed(copies []Copy, exact bool) []Copy {
	if len(copies) > 0 && copies[0].Language == code.Java {
		// A JVM reads classes for as long as it runs, so it would also read a later build's. And the manifest of one
		// original may lead it to another original.
		if exact || slices.ContainsFunc(copies, func(each Copy) bool { return !c.has(each) }) {
			return copies
		}
		return nil
	}
	differs := map[string]bool{}
	for _, each := range copies {
		path := cmp.Or(each.Path, each.File)
		differs[path] = differs[path] || !c.has(each) || exact && hasFurtherLibrary(each, copies)
	}
	return slices.DeleteFunc(slices.Clone(copies), func(each Copy) bool { return !differs[cmp.Or(each.Path, each.File)] })
}

// hasFurtherLibrary reports whether a worker would load a library from a copy's code path that was not uploaded.
func hasFurtherLibrary(of Copy, copies []Copy) bool {
	return of.Language == code.Cpp && slices.ContainsFunc(code.LibrariesIn(of.Path), func(library string) bool {
		return !slices.ContainsFunc(copies, func(each Copy) bool { return each.Original() == library })
	})
}

// Replacements returns what a worker loads if it uses some of all the copies.
func Replacements(used, all []Copy) language.Replacements {
	r := language.Replacements{Paths: map[string][]string{}}
	for _, each := range used {
		if each.Path != "" {
			r.Paths[each.Path] = append(r.Paths[each.Path], each.Unpacked())
		}
		if each.Language == code.Cpp {
			r.LibraryDirs = append(r.LibraryDirs, each.Dir)
		}
	}
	for _, each := range all {
		// A copy no longer finds an original by $ORIGIN.
		if each.Language == code.Cpp && len(used) > 0 && !slices.Contains(used, each) {
			r.LibraryDirs = append(r.LibraryDirs, filepath.Dir(each.Original()))
		}
	}
	return r
}
