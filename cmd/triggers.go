package cmd

import (
	"context"

	"github.com/spf13/cobra"

	"yr/cli"
	"yr/gateway/client"
	"yr/pkg/yr"
)

func (a *app) triggers() *cobra.Command {
	command := func(use, short string, args cobra.PositionalArgs, do func(context.Context, cli.Triggers, []string) error) *cobra.Command {
		var t target
		c := &cobra.Command{Use: use, Short: short, Args: args}
		tenant := c.Flags().String("tenant", "", "the `tenant` whose triggers are meant")
		c.RunE = func(c *cobra.Command, args []string) error {
			return a.ask(&t, func(at *client.Client) error {
				return do(c.Context(), cli.Triggers{Tenant: yr.Tenant(*tenant), Client: at, Out: a.out}, args)
			})
		}
		return a.formatFlag(t.longFlags(c))
	}
	list := command("list", "List the triggers with their lag and errors", noArgs,
		func(ctx context.Context, t cli.Triggers, _ []string) error { return t.List(ctx) })
	var after, through uint64
	oneTrigger := oneArg("the name of a trigger")
	letters := command("dead-letters [APP/]NAME", "List the messages that a trigger could not pass on; -o json has their bytes",
		oneTrigger, func(ctx context.Context, t cli.Triggers, args []string) error {
			return t.DeadLetters(ctx, args[0], after)
		})
	letters.Flags().Uint64Var(&after, "after", 0, "begin after this `number`")
	discard := command("discard [APP/]NAME", "Delete a trigger's oldest dead letters", oneTrigger,
		func(ctx context.Context, t cli.Triggers, args []string) error {
			if through == 0 {
				return usagef("name the last dead letter to delete with --through; `yr triggers dead-letters` lists them")
			}
			return t.Discard(ctx, args[0], through)
		})
	discard.Flags().Uint64Var(&through, "through", 0, "the `number` of the last dead letter to delete")
	group := commandGroup("triggers", "Show the triggers that read brokers and streams, and their dead letters", `  yr triggers list
  yr triggers dead-letters shop/orders
  yr triggers discard shop/orders --through 12`)
	group.AddCommand(list, letters, discard)
	return group
}
