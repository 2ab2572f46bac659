package cli

// `yr edition` for a cluster: its edition, what a higher one would change, and what waits for the operator.

import (
	"context"
	"slices"
	"strings"

	"yr/gateway/client"
	"yr/gateway/httpapi"
	"yr/pkg/edition"
)

// RaiseClusterEdition raises the cluster's edition, and prints what is pending. A dry run fails where the raise would.
func RaiseClusterEdition(ctx context.Context, at *client.Client, change httpapi.EditionChange, out *Output) error {
	view, err := at.RaiseEdition(ctx, change)
	if err != nil {
		return err
	}
	return out.Value(view, func() { PrintClusterEdition(view, change.Edition, out) })
}

// PrintClusterEdition prints the edition, the rules that are pending, and what a raise to target would change.
func PrintClusterEdition(view httpapi.ClusterEdition, target edition.Edition, out *Output) {
	out.Printf("The cluster has edition %s.\n", view.Edition)
	for _, change := range edition.Changes(edition.Oldest, view.Edition, edition.Cluster) {
		for _, group := range nodesWithOldDefault(view, change.Rule) {
			out.Printf("\n%s is pending on %s: %s.\n  Next: %s.\n", change.Rule, group.names(), change.Old, Message(group.Step))
		}
	}
	changes := edition.Changes(view.Edition, target, edition.Cluster)
	if len(changes) > 0 {
		out.Printf("`yr edition set %s` would change these defaults, and keep older nodes from joining:\n", target)
	} else if view.Edition.Before(target) {
		out.Printf("`yr edition set %s` would change no default, and only keep older nodes from joining.\n", target)
	}
	for _, change := range changes {
		printChange(change, out)
		printEffect(nodesWithOldDefault(view, change.Rule), out)
	}
	for _, n := range view.Nodes {
		if n.Unknown != "" {
			out.Printf("\nNothing is known of node %s: %s.\n", string(n.Node), n.Unknown)
		}
	}
}

func printEffect(groups []oldDefaultGroup, out *Output) {
	if len(groups) == 0 {
		out.Printf("  It affects none of the nodes that responded.\n")
	}
	for _, group := range groups {
		switch {
		case group.Step != "":
			out.Printf("  It would be pending on %s: %s.\n", group.names(), Message(group.Step))
		case group.Met:
			out.Printf("  It would apply at once on %s, where the old default is in use.\n", group.names())
		default:
			out.Printf("  It would apply at once on %s.\n", group.names())
		}
	}
}

// oldDefaultGroup has the nodes that report the same about a rule.
type oldDefaultGroup struct {
	httpapi.OldDefault
	nodes []string
}

func (g oldDefaultGroup) names() string { return strings.Join(g.nodes, ", ") }

func nodesWithOldDefault(view httpapi.ClusterEdition, rule edition.Rule) (groups []oldDefaultGroup) {
	for _, n := range view.Nodes {
		for _, old := range n.Old {
			if old.Rule != rule {
				continue
			}
			i := slices.IndexFunc(groups, func(g oldDefaultGroup) bool { return g.OldDefault == old })
			if i < 0 {
				i, groups = len(groups), append(groups, oldDefaultGroup{OldDefault: old})
			}
			groups[i].nodes = append(groups[i].nodes, string(n.Node))
		}
	}
	return groups
}
