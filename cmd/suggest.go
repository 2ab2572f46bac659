package cmd

import (
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"yr/pkg/suggest"
)

// flagSynonyms maps the names that other tools have for an option to yr's name.
var flagSynonyms = map[string]string{
	"bind": "host", "listen": "host", "ip": "host", "address": "host", "node-ip-address": "host",
	"head": "master", "num-cpus": "cpus", "num-gpus": "gpus", "resources": "resource",
	"object-store-memory": "shared-memory",
}

// similarFlag returns the documented option that an unknown name probably means, with its dashes.
// The result has one element or none.
func similarFlag(flags *pflag.FlagSet, name string) []string {
	var known []string
	flags.VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			known = append(known, f.Name)
		}
	})
	name = strings.ReplaceAll(name, "_", "-")
	if synonym := flagSynonyms[name]; slices.Contains(known, synonym) {
		return []string{"--" + synonym}
	}
	if nearest, ok := suggest.Nearest(name, slices.Values(known)); ok {
		return []string{"--" + nearest}
	}
	// Two swapped letters count as two edits, which is too many for a short name.
	for i := 1; i < len(name); i++ {
		if swapped := name[:i-1] + name[i:i+1] + name[i-1:i] + name[i+1:]; slices.Contains(known, swapped) {
			return []string{"--" + swapped}
		}
	}
	return nil
}
