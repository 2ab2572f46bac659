//go:build linux && !client

package cmd

import (
	"os"

	"github.com/spf13/cobra"

	"yr/cli/ds"
)

func dsQuery() *cobra.Command {
	c := &cobra.Command{
		Use:   "query",
		Short: "Show the workers of a cluster, or which of them has a key, as JSON",
		Args: func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				return nil
			}
			return usagef("there is no query %s%s; `%s --help` lists them", args[0], didYouMean(c.SuggestionsFor(args[0])), c.CommandPath())
		},
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.SuggestionsMinimumDistance = 2
	where := "(--etcd_address HOST:PORT | --coordinator_address HOST:PORT) [--cluster_name NAME]"
	c.AddCommand(
		dsQueryCommand(&cobra.Command{Use: "cluster " + where, Short: "All workers, how they are, and the hash ranges that each has"}, false),
		dsQueryCommand(&cobra.Command{Use: "route " + where + " --keys KEY...", Short: "The worker that has each key"}, true),
	)
	return c
}

// dsQueryCommand completes one of the queries. A mistake in its arguments is an answer too:
// whoever reads standard output gets one JSON object in any case.
func dsQueryCommand(c *cobra.Command, routes bool) *cobra.Command {
	q := ds.Query{Routes: routes}
	f := c.Flags()
	f.StringVar(&q.Etcd, "etcd_address", "", "the etcd that keeps the membership, `HOST:PORT`; several with commas")
	f.StringVar(&q.Coordinator, "coordinator_address", "", "a coordinator, or any node, at `HOST:PORT`")
	f.StringVar(&q.Cluster, "cluster_name", "", "the `name` of the cluster, if several share an etcd")
	if routes {
		f.StringArrayVar(&q.Keys, "keys", nil, "the `keys`, one after the other")
	}
	c.DisableFlagsInUseLine = true
	c.Args = func(c *cobra.Command, args []string) error {
		if routes && len(q.Keys) > 0 {
			return nil // more keys
		}
		return noArgs(c, args)
	}
	c.RunE = func(c *cobra.Command, more []string) error {
		q.Keys = append(q.Keys, more...)
		if !q.Run(c.Context(), os.Stdout) {
			return exitError(exitFailed)
		}
		return nil
	}
	return c
}
