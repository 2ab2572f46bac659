package pyproject

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"yr/pkg/suggest"
	"yr/pkg/yr"
)

// table reads the values of a TOML table. A missing key gives the zero value. Mistakes are collected, so that the user
// sees all of them at once.
type table struct {
	path     string // such as tool.yr.services.web
	values   map[string]any
	known    []string // the keys that were asked for
	mistakes *[]error // shared by all tables of a file
}

func (t *table) fail(key, format string, args ...any) {
	*t.mistakes = append(*t.mistakes, fmt.Errorf("%s.%s %s", t.path, key, fmt.Sprintf(format, args...)))
}

func (t *table) keys() []string { return slices.Sorted(maps.Keys(t.values)) }

func (t *table) get(key string) any {
	t.known = append(t.known, key)
	return t.values[key]
}

// rejectUnknown reports the keys that were not asked for.
func (t *table) rejectUnknown() {
	for _, key := range t.keys() {
		if slices.Contains(t.known, key) {
			continue
		}
		if nearest, ok := suggest.Nearest(key, slices.Values(t.known)); ok {
			t.fail(key, "is not known; did you mean %s?", nearest)
		} else {
			t.fail(key, "is not known; the keys are %s", strings.Join(t.known, ", "))
		}
	}
}

func typed[T any](t *table, key, expected string) T {
	raw := t.get(key)
	value, ok := raw.(T)
	if raw != nil && !ok {
		t.fail(key, "must be %s", expected)
	}
	return value
}

func (t *table) text(key string) string { return typed[string](t, key, "a string in quotes") }
func (t *table) flag(key string) bool   { return typed[bool](t, key, "true or false") }
func (t *table) count(key string) int   { return int(typed[int64](t, key, "a whole number")) }

// script removes the carriage returns of Windows, which a shell would take for parts of words.
func (t *table) script(key string) string { return strings.ReplaceAll(t.text(key), "\r\n", "\n") }

func (t *table) child(key string) *table {
	return &table{path: t.path + "." + key, values: typed[map[string]any](t, key, "a table"), mistakes: t.mistakes}
}

func (t *table) texts(key string) (list []string) {
	for _, item := range typed[[]any](t, key, `a list, such as ["a", "b"]`) {
		text, ok := item.(string)
		if !ok {
			t.fail(key, "must have only strings")
		}
		list = append(list, text)
	}
	return list
}

func (t *table) amount(key string) float64 {
	raw := t.get(key)
	n, isNumber := raw.(float64)
	if whole, ok := raw.(int64); ok {
		n, isNumber = float64(whole), true
	}
	valid := isNumber && n >= 0 && !math.IsInf(n, 0)
	if raw != nil && !valid {
		t.fail(key, "must be a number, 0 or more")
	}
	return n
}

// size returns MiB.
func (t *table) size(key string) float64 {
	raw := t.get(key)
	n, ok := yr.ParseMiB(fmt.Sprint(raw))
	if raw != nil && !ok {
		t.fail(key, `must be a size such as "512MiB" or "2GiB", or a number of MiB`)
	}
	return float64(n)
}

func (t *table) seconds(key string) int {
	raw := t.get(key)
	text := fmt.Sprint(raw)
	if strings.Trim(text, "0123456789") == "" {
		text += "s"
	}
	d, err := time.ParseDuration(text)
	if raw != nil && (err != nil || d < time.Second || d%time.Second != 0) {
		t.fail(key, `must be whole seconds, at least one, such as 30 or "5m"`)
	}
	return int(d / time.Second)
}

// variables takes whole numbers and booleans as their text. It refuses fractions, because 3.10 would become "3.1".
func (t *table) variables(key string) map[string]string {
	child, env := t.child(key), map[string]string{}
	for _, name := range child.keys() {
		switch value := child.values[name].(type) {
		case string, int64, bool:
			env[name] = fmt.Sprint(value)
		default:
			child.fail(name, "must be a string in quotes")
		}
	}
	return env
}

func asJSON[T any](t *table, key, expected string) json.RawMessage {
	value := typed[T](t, key, expected)
	if t.values[key] == nil {
		return nil
	}
	text, err := json.Marshal(value)
	if err != nil {
		t.fail(key, "cannot be written as JSON: %v", err)
	}
	return text
}
