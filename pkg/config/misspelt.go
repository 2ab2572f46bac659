package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"yr/pkg/suggest"
)

// asked has every key that a setting was looked for under, in lower case. A key that somebody
// set and nobody asks for is kept, since other tools may read it; or it is a mistake.
type asked map[string]bool

// Misspelt says of keys that somebody set, and that mean nothing, which ones were probably meant.
// It is for after the settings were read.
func (c *Config) Misspelt() []string { return c.misspelt(nil, c.chosen, c.defaults) }

func (c *Config) misspelt(at []string, chosen, known map[string]any) (found []string) {
	for _, name := range slices.Sorted(maps.Keys(chosen)) {
		path := append(slices.Clone(at), name)
		names := c.asked.below(at)
		below, table := chosen[name].(map[string]any)
		switch _, ok := known[name]; {
		case c.asked[strings.ToLower(strings.Join(path, delimiter))]:
		case table && (ok || names[strings.ToLower(name)]):
			t, _ := known[name].(map[string]any)
			found = append(found, c.misspelt(path, below, t)...)
		case !ok && !explained(strings.Join(path, "."), chosen[name]):
			if near, ok := suggest.Nearest(strings.ToLower(name), maps.Keys(names)); ok {
				found = append(found, fmt.Sprintf("%s means nothing; did you mean %s?", strings.Join(path, "."), strings.Join(append(at[:len(at):len(at)], near), ".")))
			}
		}
	}
	return found
}

// below are the names in a table that somebody asked for, or for something under them.
func (a asked) below(table []string) map[string]bool {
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
