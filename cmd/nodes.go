package cmd

import (
	"time"

	"github.com/spf13/cobra"

	"yr/cli"
	"yr/gateway/client"
	"yr/gateway/httpapi"
	"yr/pkg/yr"
)

// nodes is `yr list nodes` under the name by which one looks for it.
func (a *app) nodes() *cobra.Command {
	c := a.listOne("nodes")
	c.Aliases = nil
	c.Short = "List the machines of the cluster"
	return c
}

func (a *app) cordon() *cobra.Command {
	return a.cordonOr("cordon", true, "Give a node no new work; what runs there goes on")
}

func (a *app) uncordon() *cobra.Command {
	return a.cordonOr("uncordon", false, "Give a node work again")
}

func (a *app) cordonOr(name string, cordoned bool, short string) *cobra.Command {
	var t target
	return targetFlags(&cobra.Command{
		Use:   name + " NODE",
		Short: short,
		Args:  oneArg("the name of a node"),
		RunE: func(c *cobra.Command, args []string) error {
			return a.ask(&t, func(at *client.Client) error {
				return cli.Cordon(c.Context(), at, yr.Node(args[0]), cordoned, a.out)
			})
		},
	}, &t)
}

func (a *app) giveUp() *cobra.Command {
	var t target
	return targetFlags(&cobra.Command{
		Use:   "give-up NODE...",
		Short: "Declare unreachable nodes dead, and discard what only they have",
		Long: `Declare unreachable nodes dead without waiting for node_dead_timeout_s. The keys,
instances and objects that only they have are lost, and calls that wait for them fail.
Make sure that the nodes are switched off: one that is only cut off may still
acknowledge writes, which are then lost.`,
		Example: `  yr nodes                    shows which nodes are unreachable
  yr give-up n2 n3`,
		Args: func(c *cobra.Command, args []string) error {
			return oneArg("the name of a node")(c, args[:min(len(args), 1)])
		},
		RunE: func(c *cobra.Command, args []string) error {
			return a.ask(&t, func(at *client.Client) error { return cli.GiveUp(c.Context(), at, args, a.out) })
		},
	}, &t)
}

func (a *app) drain() *cobra.Command {
	var t target
	var timeout time.Duration
	c := &cobra.Command{
		Use:   "drain [--timeout TIME] NODE",
		Short: "Cordon a node and move what is there to others",
		Long: `Cordon a node, move its objects, keys, streams and recoverable instances to other
nodes, and wait for the rest to end, saying what is left and why.
Applications with lasting folders move first. If one cannot, the command fails at
once, and the node stays in use.
Ctrl-C, or the end of the time, ends the waiting; the node stays cordoned.`,
		Example: `  yr drain n2                 before its machine is switched off
  yr drain --timeout 1h n2
  yr uncordon n2              when it is back`,
		Args: oneArg("the name of a node"),
		RunE: func(c *cobra.Command, args []string) error {
			return a.ask(&t, func(at *client.Client) error {
				return cli.Drain(c.Context(), at, yr.Node(args[0]), timeout, a.out)
			})
		},
	}
	durationVar(c.Flags(), &timeout, "timeout", httpapi.DefaultDrain, "how long it may take")
	return targetFlags(c, &t)
}

func (a *app) evict() *cobra.Command {
	var t target
	var grace time.Duration
	c := &cobra.Command{
		Use:   "evict [--grace TIME] NODE",
		Short: "Cordon a node and end what runs there",
		Long: `Cordon a node, give what runs there some time to end, and then end it. Instances
that can be recovered come back on other nodes; the others are gone.`,
		Args: oneArg("the name of a node"),
		RunE: func(c *cobra.Command, args []string) error {
			return a.ask(&t, func(at *client.Client) error {
				return cli.Evict(c.Context(), at, yr.Node(args[0]), grace, a.out)
			})
		},
	}
	durationVar(c.Flags(), &grace, "grace", httpapi.DefaultGrace, "the time before anything is ended")
	return targetFlags(c, &t)
}
