package main

// The page of all settings, which is made from the table that a node checks its configuration against.

import (
	_ "embed"
	"fmt"
	"slices"
	"strings"

	"yr/pkg/config"
)

//go:embed settings.md.head
var settingsHead string

// The heads of the sections, one for each effect of a setting.
const (
	workingHead = `
## Settings that work

The cluster [stores](../../docs/nodes.md#settings-of-the-whole-cluster) a setting whose row names a group, and the others belong to each node.
If another setting cancels a setting's protection or durability, the start warns.
`
	dscliHead = `
### Settings of dscli

These work for workers and coordinators of the data system only. A node of yr start warns where the row says what to use there.
`
	withoutEffectHead = `
## Settings without effect

These are accepted, so that configurations for openYuanrong keep working.

### Settings that warn

These promise protection or durability and give none. The start warns if one is on, or differs from the value named.
`
	ignoredHead = `
### Settings that are ignored

These change nothing, and cause no warning.
`
)

func settingsPage() string {
	var page strings.Builder
	page.WriteString(settingsHead)
	page.WriteString(workingHead)
	writeSettings(&page, settingsWith("yes"), describeSetting)
	page.WriteString(dscliHead)
	writeSettings(&page, settingsWith("dscli"), describeSetting)
	page.WriteString(withoutEffectHead)
	writeSettingsByReason(&page, settingsWith("warns"))
	page.WriteString(ignoredHead)
	writeSettingsByReason(&page, settingsWith("none"))
	return page.String()
}

func settingsWith(effect string) []config.Entry {
	return slices.DeleteFunc(slices.Clone(config.Entries()), func(e config.Entry) bool { return e.Effect != effect })
}

// writeSettingsByReason gives the settings that have no effect for the same reason a table of their own, and states
// that reason once. The other settings come first.
func writeSettingsByReason(page *strings.Builder, settings []config.Entry) {
	byReason := map[string][]config.Entry{}
	var sharedReasons []string
	for _, e := range settings {
		byReason[e.Advice] = append(byReason[e.Advice], e)
		if e.Advice != "" && len(byReason[e.Advice]) == minSharers {
			sharedReasons = append(sharedReasons, e.Advice)
		}
	}
	others := slices.DeleteFunc(settings, func(e config.Entry) bool { return slices.Contains(sharedReasons, e.Advice) })
	writeSettings(page, others, describeSetting)
	for _, reason := range sharedReasons {
		fmt.Fprintf(page, "\nThese have no effect: %s.\n", reason)
		writeSettings(page, byReason[reason], func(e config.Entry) string { return e.Text })
	}
}

func describeSetting(e config.Entry) string { return e.Description(false) }

func writeSettings(page *strings.Builder, settings []config.Entry, describe func(config.Entry) string) {
	page.WriteString("\n| setting | description |\n|---|---|\n")
	for _, e := range settings {
		description := describe(e)
		if e.Unless != "" {
			description += " Warns unless `" + e.Unless + "`."
		}
		if e.Group != "" {
			description += " Stored in `" + e.Group + "`."
		}
		fmt.Fprintf(page, "| `%s` | %s |\n", e.Key, description)
	}
}
