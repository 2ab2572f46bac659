package cmd

import (
	"time"

	"github.com/spf13/cobra"

	"yr/cli"
	"yr/gateway/client"
	"yr/pkg/yr"
	"yr/workloads/tasks"
)

func (a *app) logs() *cobra.Command {
	var opt client.LogOptions
	var t target
	var tenant string
	c := &cobra.Command{
		Use:   "logs [-f] ID|NAME",
		Short: "Show what an instance, call, worker or deployed function printed, on any node",
		Example: `  yr logs -f ID               follow an instance until it ends or Ctrl-C
  yr logs --stream err ID     only its standard error
  yr logs -f demo/hello       follow all instances of a function
  yr logs --since 1h shop     the last hour of an application, with times and releases`,
		Args: oneArg("the ID of an instance, call or worker, or the name of a deployed function"),
		RunE: func(c *cobra.Command, args []string) error {
			switch opt.Stream {
			case "", "out", "err":
			default:
				return usagef("--stream %s is neither out nor err", opt.Stream)
			}
			if tasks.ID(args[0]).Valid() {
				return usagef("%s is a task; `yr tasks logs %[1]s` shows what it printed", args[0])
			}
			where, err := a.resolve(&t)
			if err != nil {
				return err
			}
			return cli.Logs(c.Context(), where, args[0], yr.Tenant(tenant), opt, a.out)
		},
	}
	c.Flags().BoolVarP(&opt.Follow, "follow", "f", false, "go on as it grows")
	c.Flags().IntVarP(&opt.Tail, "tail", "n", -1, "only the last `N` lines (-1: all)")
	c.Flags().StringVar(&opt.Stream, "stream", "", "`out` or err (default: both)")
	c.Flags().BoolVarP(&opt.Timestamps, "timestamps", "t", false, "show a deployed function's stored lines in order, with times and releases")
	c.Flags().Func("since", "like --timestamps, from a `time` such as 10m, 48h or \"2026-05-01 14:30\"", func(text string) (err error) {
		opt.Timestamps = true
		opt.Since, err = cli.ParseSince(text, time.Now())
		return err
	})
	c.Flags().StringVar(&tenant, "tenant", "", "the `tenant` whose function it is")
	return t.longFlags(c)
}
