package config

import (
	_ "embed"
	"slices"
	"strings"
	"sync"
)

//go:embed settings.md
var settingsTable string

// Entry is a row of settings.md, the table of all settings that are accepted.
type Entry struct {
	Key    string // dotted; * stands for one name, at the end for all that is below
	Effect string // yes, dscli, none, warns, or "warns unless VALUE"
	Text   string
}

var entries = sync.OnceValue(func() (all []Entry) {
	for line := range strings.Lines(settingsTable) {
		if cells := strings.Split(line, "|"); strings.HasPrefix(line, "| `") {
			key, effect, text := strings.Trim(cells[1], " `"), strings.TrimSpace(cells[2]), strings.TrimSpace(cells[3])
			all = append(all, Entry{key, effect, text})
		}
	}
	return all
})

// Explain finds the first entry for a dotted key, written in whatever case.
func Explain(key string) (Entry, bool) {
	at := slices.IndexFunc(entries(), func(e Entry) bool { return covers(e.Key, key) })
	if at < 0 {
		return Entry{}, false
	}
	return entries()[at], true
}

func covers(pattern, key string) bool {
	for pattern != "*" && pattern != "" {
		var want, name string
		want, pattern, _ = strings.Cut(pattern, ".")
		name, key, _ = strings.Cut(key, ".")
		if want != "*" && !strings.EqualFold(want, name) {
			return false
		}
	}
	return pattern == "*" || key == ""
}

// instead is what to use instead of a setting with this value; "" if there is nothing to warn of.
func (e Entry) instead(value string, dscli bool) (advice string) {
	usual, unless := strings.CutPrefix(e.Effect, "warns unless ")
	switch {
	case e.Effect == "dscli" && !dscli && !isOff(value):
		_, advice, _ = strings.Cut(e.Text, "No effect with yr start: ")
	case e.Effect == "warns" && !isOff(value), unless && value != "" && !strings.EqualFold(value, usual):
		_, advice, _ = strings.Cut(e.Text, "No effect: ")
	}
	return strings.TrimSuffix(advice, ".")
}

// isOff reports whether a value asks for nothing.
func isOff(value string) bool {
	return slices.Contains([]string{"", "false", "f", "0", "no", "off", "none", "noauth", "none_l2_cache", "[]"}, strings.ToLower(strings.TrimSpace(value)))
}
