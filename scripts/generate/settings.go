package main

import (
	_ "embed"
	"fmt"
	"slices"

	"yr/pkg/config"
)

//go:embed settings.md.head
var settingsHead string

// settingSections divides the settings by their effects.
var settingSections = []struct {
	head    string
	effects []string
}{
	{"Settings that work", []string{"yes", "dscli"}},
	{"Settings without effect\n\nThese are accepted, so that configurations for openYuanrong keep working.", []string{"warns", "none"}},
}

func settingsPage() string {
	page := settingsHead
	for _, section := range settingSections {
		page += "\n## " + section.head + "\n\n| setting | effect | description |\n|---|---|---|\n"
		for _, e := range config.Entries() {
			if !slices.Contains(section.effects, e.Effect) {
				continue
			}
			effect := e.Effect
			if e.Unless != "" {
				effect += " unless " + e.Unless
			}
			if e.Group != "" {
				effect += ", stored in `" + e.Group + "`"
			}
			page += fmt.Sprintf("| `%s` | %s | %s |\n", e.Key, effect, e.Description(false))
		}
	}
	return page
}
