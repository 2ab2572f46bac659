package cli

// Says what the dry run of a release has found out.

import (
	"cmp"
	"strings"

	"yr/pkg/edition"
	"yr/pkg/yr"
	"yr/workloads/appspec"
)

func printDryRun(o appspec.Outcome, out *Output) error {
	d := cmp.Or(o.DryRun, new(appspec.DryRun)) // a node of 0.4.0 sends no report
	list := func(title string, items []string) {
		// Scripts for 0.4.0 take every line but the last for a difference.
		if len(items) > 0 && o.Application.Edition.Has(edition.DryRunSecrets) {
			out.Printf("%s: %s\n", title, strings.Join(items, ", "))
		}
	}
	err := out.Value(o, func() {
		printDifferences(o.Changes, true, out)
		list("checked", d.Checked)
		list("not checked", d.Unchecked)
		list("secrets replaced by placeholders", d.Placeholders)
		if len(d.Failed) == 0 {
			result := strings.TrimSuffix("nothing was released; "+d.Caution, "; ")
			out.Printf("%s: release %d loads; this was a dry run, and %s\n", o.Application.Name, o.Application.Release.Number, result)
		}
	})
	if err != nil || len(d.Failed) == 0 {
		return err
	}
	return yr.E("dry run", yr.UserCodeLoad, "these steps have failed, so the differences may be incomplete:\n%s\n"+
		"They had placeholders for secrets. If they need the real values, only a release can check them, "+
		"such as a staging copy with --name", strings.Join(d.Failed, "\n"))
}
