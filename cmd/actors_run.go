//go:build linux && !client

package cmd

import (
	"github.com/spf13/cobra"

	"yr/cli"
)

func actorsRun() *cobra.Command {
	var host cli.ActorHost
	var where cli.Where
	c := &cobra.Command{
		Use:   "run [flags] [--] COMMAND [ARG...]",
		Short: "Run a program that uses an SDK of Spawn, beside this machine's node",
		RunE: func(c *cobra.Command, args []string) error {
			if host.Command = args; len(args) == 0 {
				return usagef("yr actors run wants a command, as in `yr actors run -- python main.py`")
			}
			return exitStatus(host.Run(c.Context(), where))
		},
	}
	c.Flags().SetInterspersed(false)
	c.Flags().IntVar(&host.Port, "port", 0, "the `port` on which the program listens (default: a free one)")
	c.Flags().IntVar(&host.ProxyPort, "proxy-port", 0, "the `port` at which it looks for its proxy (default: a free one)")
	return whereFlags(c, &where)
}
