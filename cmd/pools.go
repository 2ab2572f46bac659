package cmd

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"yr/cli"
	"yr/gateway/client"
)

func (a *app) pools() *cobra.Command {
	var t target
	return a.formatFlag(targetFlags(&cobra.Command{
		Use:   "pools",
		Short: "Show the node pools, their machines, and the work that waits for resources",
		Args:  noArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return a.ask(&t, func(at *client.Client) error { return cli.Pools(c.Context(), at, a.out) })
		},
	}, &t))
}

// checkPoolFlags refuses the options of `yr start` that a pool's credential decides.
func checkPoolFlags(flags *pflag.FlagSet) error {
	for _, name := range []string{
		"master", "temporary", "join", "master-address", "master-info", "token", "token-file", "cpus", "memory", "block",
	} {
		if flags.Changed(name) {
			return usagef("--pool-credential and --%s exclude each other, because the pool decides that; leave --%[1]s out", name)
		}
	}
	return nil
}
