package main

import (
	_ "embed"
	"fmt"

	"yr/pkg/config"
)

//go:embed settings.md.head
var settingsHead string

func settingsPage() string {
	page := settingsHead
	for _, e := range config.Entries() {
		effect := e.Effect
		if e.Unless != "" {
			effect += " unless " + e.Unless
		}
		page += fmt.Sprintf("| `%s` | %s | %s |\n", e.Key, effect, e.Description(false))
	}
	return page
}
