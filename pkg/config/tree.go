package config

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"yr/pkg/textfile"
	"yr/pkg/yr"
)

// A tree is a TOML document: tables are map[string]any, with their keys as they were written.

// secret matches the keys, including user-defined keys, whose values must not be shown.
var secret = regexp.MustCompile(`(?i)secret|pass(word|phrase|wd)|token\b|data_key\b`)

// IsSecret reports whether the value of a setting with this name must never be shown.
func IsSecret(name string) bool { return secret.MatchString(name) }

// ReadPublic reads the tree of a configuration that Save has written, without its secrets.
func ReadPublic(path string) (map[string]any, error) {
	t, _, err := readFile(path)
	hide(t)
	return t, err
}

func hide(t map[string]any) {
	for key, value := range t {
		if secret.MatchString(key) {
			delete(t, key)
		} else if below, ok := value.(map[string]any); ok {
			hide(below)
		}
	}
}

func readFile(path string) (map[string]any, keyLocations, error) {
	named := path != ""
	if !named {
		path = DefaultFile
	}
	text, err := textfile.Read(path)
	if err != nil {
		if !named && os.IsNotExist(err) {
			return nil, nil, nil
		}
		return nil, nil, yr.E("read configuration", yr.ParamInvalid, "%v", err)
	}
	t, err := parse(string(text))
	if err != nil {
		return nil, nil, yr.E("read configuration", yr.ParamInvalid, "%s: %v", path, err)
	}
	return t, locateKeys(path, text), nil
}

// parse reads TOML; its errors say line and column.
func parse(text string) (map[string]any, error) {
	t := map[string]any{}
	if err := toml.Unmarshal([]byte(text), &t); err != nil {
		var de *toml.DecodeError
		if ok := asDecodeError(err, &de); ok {
			row, col := de.Position()
			return nil, fmt.Errorf("line %d, column %d: %s", row, col, strings.TrimPrefix(de.Error(), "toml: "))
		}
		return nil, err
	}
	return t, nil
}

// merge copies over into t. Tables are merged, other values are replaced, and no part of over is
// shared with t. Where known has a key that differs only in case, its spelling is used.
func merge(t, over, known map[string]any) {
	for _, key := range slices.Sorted(maps.Keys(over)) {
		value := over[key]
		name := spelling(key, known)
		table, ok := value.(map[string]any)
		if !ok {
			t[name] = copiedValue(value)
			continue
		}
		at, ok := t[name].(map[string]any)
		if !ok {
			at = map[string]any{}
			t[name] = at
		}
		below, _ := known[name].(map[string]any)
		merge(at, table, below)
	}
}

func copied(t map[string]any) map[string]any {
	twin := make(map[string]any, len(t))
	for key, value := range t {
		twin[key] = copiedValue(value)
	}
	return twin
}

func copiedValue(value any) any {
	switch v := value.(type) {
	case map[string]any:
		return copied(v)
	case []any:
		twin := make([]any, len(v))
		for i, item := range v {
			twin[i] = copiedValue(item)
		}
		return twin
	}
	return value
}

func spelling(key string, known map[string]any) string {
	if _, ok := known[key]; ok {
		return key
	}
	for name := range known {
		if strings.EqualFold(name, key) {
			return name
		}
	}
	return key
}

// Put sets a key of a tree, and creates missing parent tables.
func Put(t map[string]any, path []string, value any) {
	for _, name := range path[:len(path)-1] {
		next, ok := t[name].(map[string]any)
		if !ok {
			next = map[string]any{}
			t[name] = next
		}
		t = next
	}
	t[path[len(path)-1]] = value
}
