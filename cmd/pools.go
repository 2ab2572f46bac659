package cmd

import (
	"github.com/spf13/cobra"

	"yr/cli"
	"yr/gateway/client"
	"yr/pkg/config"
	"yr/pkg/yr"
)

func (a *app) pools() *cobra.Command {
	var t target
	c := a.formatFlag(targetFlags(&cobra.Command{
		Use:   "pools",
		Short: "Show the node pools, their machines, and the work that waits for resources",
		Args:  noArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return a.ask(&t, func(at *client.Client) error { return cli.Pools(c.Context(), at, a.out) })
		},
	}, &t))
	c.AddCommand(
		a.changePool(yr.PoolSet, "Replace settings of a pool, or create a pool, without a restart"),
		a.changePool(yr.PoolPause, "Let a pool request no machines; its work waits"),
		a.changePool(yr.PoolEmpty, "Pause a pool, and drain and stop its machines"),
		a.changePool(yr.PoolResume, "Let a paused or emptied pool request machines again"),
		a.changePool(yr.PoolReset, "Undo all these changes, so that only the configuration counts"),
	)
	return c
}

func (a *app) changePool(action, short string) *cobra.Command {
	var t target
	use := action + " POOL"
	if action == yr.PoolSet {
		use += " KEY=VALUE..."
	}
	return a.formatFlag(targetFlags(&cobra.Command{
		Use:   use,
		Short: short,
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) == 0 || len(args) > 1 != (action == yr.PoolSet) {
				return usagef("write `yr pools %s`", use)
			}
			settings, err := config.ParseSet(args[1:])
			if err != nil {
				return err
			}
			change := yr.PoolChange{Pool: args[0], Action: action, Settings: settings}
			return a.ask(&t, func(at *client.Client) error { return cli.ChangePool(c.Context(), at, change, a.out) })
		},
	}, &t))
}
