package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"yr/pkg/suggest"
)

// lookedUpKeys holds every key that was looked up, in lower case. A key that is set but never
// looked up may be a typo. It is kept, because other tools may read it.
type lookedUpKeys map[string]bool

// Misspelled returns suggestions for the unknown keys that the user has set.
// Call it after the settings have been read.
func (c *Config) Misspelled() []string { return c.misspelled(nil, c.chosen, c.defaults) }

func (c *Config) misspelled(at []string, chosen, known map[string]any) (found []string) {
	for _, name := range slices.Sorted(maps.Keys(chosen)) {
		path := append(slices.Clone(at), name)
		names := c.asked.below(at)
		below, table := chosen[name].(map[string]any)
		switch _, ok := known[name]; {
		case c.asked[strings.ToLower(strings.Join(path, delimiter))]:
		case table && (ok || names[strings.ToLower(name)]):
			t, _ := known[name].(map[string]any)
			found = append(found, c.misspelled(path, below, t)...)
		case !ok && !explained(strings.Join(path, "."), chosen[name]):
			if near, ok := suggest.Nearest(strings.ToLower(name), maps.Keys(names)); ok {
				key := strings.Join(path, ".")
				found = append(found, fmt.Sprintf("%s%s means nothing; did you mean %s?", c.locations.prefix(key), key, strings.Join(append(at[:len(at):len(at)], near), ".")))
			}
		}
	}
	return found
}

// below returns the names in a table that were looked up, directly or through a nested key.
func (a lookedUpKeys) below(table []string) map[string]bool {
	prefix := ""
	if len(table) > 0 {
		prefix = strings.ToLower(strings.Join(table, delimiter)) + delimiter
	}
	names := map[string]bool{}
	for key := range a {
		if rest, ok := strings.CutPrefix(key, prefix); ok {
			name, _, _ := strings.Cut(rest, delimiter)
			names[name] = true
		}
	}
	return names
}

// explained reports whether the table of settings has a key, or everything below it.
func explained(key string, value any) bool {
	below, table := value.(map[string]any)
	for name, value := range below {
		if !explained(key+"."+name, value) {
			return false
		}
	}
	_, ok := Explain(key)
	return ok || table
}
