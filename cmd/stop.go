//go:build linux && !client

package cmd

import (
	"time"

	"github.com/spf13/cobra"

	"yr/cli"
	"yr/gateway/httpapi"
)

func (a *app) stop() *cobra.Command {
	where := cli.Where{Own: true}
	var force, noHandover, endMachines bool
	c := &cobra.Command{
		Use:   "stop [--force]",
		Short: "End the node on this machine",
		Long: `End the node on this machine: its workers, its sockets and its shared memory. One
that has joined a cluster first gives its keys to the other nodes. Logs and data stay.
Without --force it waits up to 40 s plus values.stop_handover_seconds (30).`,
		Args: noArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			f, err := where.Find()
			if err != nil {
				return err
			}
			if !force && !noHandover {
				if err := cli.CheckKeysCanBeSaved(c.Context(), f, a.out); err != nil {
					return err
				}
			}
			if !endMachines {
				cli.WarnOfMachines(c.Context(), f, a.out)
			} else if err := cli.EndMachines(c.Context(), f, a.out); err != nil {
				return err
			}
			if noHandover && !force {
				if err := cli.SkipHandover(f); err != nil {
					return err
				}
			}
			return cli.Stop(f, force, a.out)
		},
	}
	c.Flags().BoolVar(&force, "force", false, "kill instead of asking")
	c.Flags().BoolVar(&noHandover, "no-handover", false, "do not give the keys to other nodes; for stopping a whole cluster")
	c.Flags().BoolVar(&endMachines, "end-machines", false, "first end all machines of the cluster's pools, with the work on them")
	return whereFlags(c, &where)
}

func (a *app) leave() *cobra.Command {
	where := cli.Where{Own: true}
	var timeout time.Duration
	var mayReturn bool
	c := &cobra.Command{
		Use:   "leave [--timeout TIME] [--may-return]",
		Short: "Take this node out of its cluster in order, and stop it",
		Long: `Drain this node, remove it from the cluster, and stop it. From edition 0.5 on,
that revokes the node's credential, and erases the cluster's token from its data
directory. ` + "`yr stop`" + ` does not wait for what runs here, and keeps the credential.`,
		Args: noArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			f, err := where.FindAlive()
			if err != nil {
				return err
			}
			return cli.Leave(c.Context(), f, timeout, mayReturn, a.out)
		},
	}
	durationVar(c.Flags(), &timeout, "timeout", httpapi.DefaultDrain, "how long to wait for what runs here; 0s does not wait")
	c.Flags().BoolVar(&mayReturn, "may-return", false, "let this data directory join again, if it is given the token")
	return whereFlags(c, &where)
}
