package cmd

import (
	"context"

	"github.com/spf13/cobra"

	"yr/cli"
	"yr/gateway/client"
	"yr/pkg/yr"
)

// stream shows one stream, or deletes it.
func (a *app) stream() *cobra.Command {
	c := &cobra.Command{
		Use:     "stream",
		Short:   "Show or delete a stream",
		Example: "  yr list streams\n  yr stream show clicks\n  yr stream delete clicks",
		Args: func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				return nil
			}
			return usagef("unknown command %q%s; `yr stream --help` lists the commands", args[0], didYouMean(c.SuggestionsFor(args[0])))
		},
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.SuggestionsMinimumDistance = 2
	show := a.streamCommand("show NAME", "Show a stream: its subscriptions, how far behind they are, and what it keeps", cli.ShowStream)
	c.AddCommand(a.formatFlag(show), a.streamCommand("delete NAME", "Delete a stream that has no open producers and consumers", cli.DeleteStream))
	c.AddCommand(a.unsubscribe())
	return c
}

func (a *app) unsubscribe() *cobra.Command {
	var c *cobra.Command
	c = a.streamCommand("unsubscribe NAME SUBSCRIPTION", "Delete a subscription that has no open consumer",
		func(ctx context.Context, at *client.Client, tenant yr.Tenant, stream string, out *cli.Output) error {
			return cli.DeleteSubscription(ctx, at, tenant, stream, c.Flags().Arg(1), out)
		})
	c.Args = func(c *cobra.Command, args []string) error {
		if len(args) != 2 {
			return usagef("%s wants two arguments, a stream and its subscription, but got %d", c.CommandPath(), len(args))
		}
		return nil
	}
	return c
}

func (a *app) streamCommand(use, short string, do func(context.Context, *client.Client, yr.Tenant, string, *cli.Output) error) *cobra.Command {
	var t target
	var tenant string
	c := &cobra.Command{
		Use: use, Short: short, Args: oneArg("the name of a stream"),
		RunE: func(c *cobra.Command, args []string) error {
			return a.ask(&t, func(at *client.Client) error { return do(c.Context(), at, yr.Tenant(tenant), args[0], a.out) })
		},
	}
	c.Flags().StringVar(&tenant, "tenant", "", "whose stream is meant, if several have one of that name")
	return targetFlags(c, &t)
}
