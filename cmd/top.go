package cmd

import (
	"time"

	"github.com/spf13/cobra"

	"yr/cli"
	"yr/gateway/client"
)

func (a *app) top() *cobra.Command {
	var t target
	var opt cli.TopOptions
	c := &cobra.Command{
		Use:   "top",
		Short: "Watch what the nodes do: calls, keys, memory",
		Long: `Show, for every node, what happens a second: calls, keys that are read and written, the
part of reads that found something, and bytes that come from other nodes or go to disk.
On a terminal the table is drawn again in place; Ctrl-C ends it.`,
		Example: "  yr top\n  yr top --once -o json",
		Args:    noArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if opt.Every < 100*time.Millisecond {
				return usagef("--every %s is too often; 100ms is the least", opt.Every)
			}
			return a.ask(&t, func(at *client.Client) error { return cli.Top(c.Context(), at, opt, a.out) })
		},
	}
	durationVar(c.Flags(), &opt.Every, "every", time.Second, "look again after that `time`")
	c.Flags().BoolVar(&opt.Once, "once", false, "show one table, and end")
	return a.formatFlag(targetFlags(c, &t))
}
