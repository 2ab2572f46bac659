package parts

// Compares the dataclasses and models of two releases. sdk/python/yr/_base/records.py describes them, and applies the same
// rules to stored values.

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Classes are the dataclasses and models of a release, by "module:name".
type Classes map[string]Fields

// Fields are those of one class, by name.
type Fields map[string]Field

// Field describes a field.
type Field struct {
	Types   []string `json:"types"` // the members of a union, or one type
	Default bool     `json:"default"`
}

// onlyIn returns the sorted keys that a has and b lacks.
func onlyIn[M ~map[string]V, V any](a, b M) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(a)), func(name string) bool {
		_, shared := b[name]
		return shared
	})
}

// UnsafeChanges describes the changes after which a value of one release may not fit the other release.
func (c Classes) UnsafeChanges(next Classes) (changes []string) {
	for _, name := range slices.Sorted(maps.Keys(c)) {
		fields, kept := next[name]
		if !kept {
			changes = append(changes, fmt.Sprintf("class %s was removed, renamed or moved", name))
			continue
		}
		for _, change := range c[name].unsafeChanges(fields) {
			changes = append(changes, fmt.Sprintf("class %s: %s", name, change))
		}
	}
	return changes
}

func (f Fields) unsafeChanges(next Fields) (changes []string) {
	report := func(format string, args ...any) { changes = append(changes, fmt.Sprintf(format, args...)) }
	removed, added := onlyIn(f, next), onlyIn(next, f)
	if len(removed) > 0 && len(added) > 0 {
		report("field %s may have been renamed to %s", strings.Join(removed, ", "), strings.Join(added, ", "))
	}
	for _, name := range added {
		if !next[name].Default {
			report("the new field %s has no default", name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(f)) {
		was := f[name]
		switch is, kept := next[name]; {
		case !kept:
			if !was.Default {
				report("the removed field %s had no default", name)
			}
		case !slices.Equal(was.Types, is.Types):
			report("field %s was %s, and is %s", name, strings.Join(was.Types, " | "), strings.Join(is.Types, " | "))
		case was.Default && !is.Default:
			report("field %s has lost its default", name)
		}
	}
	return changes
}

// Renamed returns the old and new names of the fields that may have been renamed, alone or together with their class.
func (c Classes) Renamed(next Classes) (names []string) {
	compare := func(was, is Fields) {
		if removed, added := onlyIn(was, is), onlyIn(is, was); len(removed) > 0 && len(added) > 0 {
			names = slices.Concat(names, removed, added)
		}
	}
	for name, fields := range c {
		if same, kept := next[name]; kept {
			compare(fields, same)
			continue
		}
		for _, added := range onlyIn(next, c) {
			compare(fields, next[added])
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}
