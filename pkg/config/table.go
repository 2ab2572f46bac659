package config

import (
	_ "embed"
	"slices"
	"strings"
	"sync"

	"github.com/pelletier/go-toml/v2"
)

//go:embed settings.toml
var settingsTable string

// Entry describes a setting that is accepted.
type Entry struct {
	Key    string // dotted; * matches one name, or at the end all remaining names
	Effect string // "yes", "dscli", "warns" or "none", in the order of the sections of settings.md
	Group  string // the group in which the cluster stores the setting; empty if it belongs to each node
	Unless string // for "warns": the value that causes no warning; by default, any value that means off
	Text   string // what the setting does, or does in openYuanrong
	Advice string // why the setting has no effect, or what to use instead
}

// Entries returns the table of all settings. Callers must not change it.
var Entries = sync.OnceValue(func() []Entry {
	var table struct{ Settings []Entry }
	if err := toml.NewDecoder(strings.NewReader(settingsTable)).DisallowUnknownFields().Decode(&table); err != nil {
		panic("settings.toml: " + err.Error())
	}
	return table.Settings
})

// Explain finds the first entry for a dotted key, written in whatever case.
func Explain(key string) (Entry, bool) {
	at := slices.IndexFunc(Entries(), func(e Entry) bool { return covers(e.Key, key) })
	if at < 0 {
		return Entry{}, false
	}
	return Entries()[at], true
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

// Description documents the setting for users of dscli, or for all users.
func (e Entry) Description(dscli bool) string {
	switch {
	case e.Advice == "", e.Effect == "dscli" && dscli:
		return e.Text
	case e.Effect == "dscli":
		return e.Text + " No effect with yr start: " + e.Advice + "."
	}
	return e.Text + " No effect: " + e.Advice + "."
}

// warns reports whether this value of the setting causes a warning.
func (e Entry) warns(value string, dscli bool) bool {
	if e.Unless != "" {
		return value != "" && !strings.EqualFold(value, e.Unless)
	}
	return !isOff(value) && (e.Effect == "warns" || e.Effect == "dscli" && !dscli && e.Advice != "")
}

// isOff reports whether a value asks for nothing.
func isOff(value string) bool {
	return slices.Contains([]string{"", "false", "f", "0", "no", "off", "none", "noauth", "none_l2_cache", "[]"}, strings.ToLower(strings.TrimSpace(value)))
}
