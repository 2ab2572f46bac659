package cli

// Shows and changes the settings that the cluster stores.

import (
	"context"
	"maps"
	"slices"

	"yr/gateway/client"
	"yr/gateway/httpapi"
	"yr/pkg/config"
)

// ShowSettings lists the stored settings.
func ShowSettings(ctx context.Context, c *client.Client, out *Output) error {
	view, err := c.Settings(ctx)
	if err != nil {
		return err
	}
	return out.Value(view, func() { printSettings(view, out) })
}

// ChangeSettings changes the stored settings, and says when each changed group applies.
func ChangeSettings(ctx context.Context, c *client.Client, change httpapi.SettingsChange, out *Output) error {
	view, err := c.ChangeSettings(ctx, change)
	if err != nil {
		return err
	}
	changed := slices.Clone(change.Reset)
	for key := range change.Set {
		e, _ := config.Explain(key)
		changed = append(changed, e.Group)
	}
	slices.Sort(changed)
	return out.Value(view, func() {
		printSettings(view, out)
		for _, name := range slices.Compact(changed) {
			switch g, _ := config.FindGroup(name); {
			case g.Live:
				out.Printf("The change of %s applies now.\n", name)
			case g.MastersOnly:
				out.Printf("The change of %s applies on each master when you stop and start it.\n", name)
			default:
				out.Printf("The change of %s applies on each node when you stop and start it.\n", name)
			}
		}
	})
}

func printSettings(view httpapi.ClusterSettings, out *Output) {
	var rows [][]any
	for _, g := range view.Groups {
		source := "yr config set"
		if g.Master != "" {
			source = "the start of " + string(g.Master)
		}
		for _, key := range slices.Sorted(maps.Keys(g.Values)) {
			rows = append(rows, []any{g.Name, key, g.Values[key], source})
		}
		if len(g.Values) == 0 {
			rows = append(rows, []any{g.Name, "all", "the defaults", source})
		}
	}
	if len(rows) == 0 {
		out.Printf("The cluster stores no settings.\n")
		return
	}
	out.Table([]any{"GROUP", "KEY", "VALUE", "FROM"}, rows)
}
