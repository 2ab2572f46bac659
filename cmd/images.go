package cmd

import (
	"context"

	"github.com/spf13/cobra"

	"yr/cli"
	"yr/gateway/client"
)

func (a *app) images() *cobra.Command {
	c := &cobra.Command{
		Use:   "images",
		Short: "List, pull and remove the container images of nodes",
		Example: `  yr images pull registry.example.com/convert:3
  yr images list
  yr images remove registry.example.com/convert:3 --node worker-1`,
	}
	onlyCommands(c)
	var f client.Filter
	list := a.queryCommand(&cobra.Command{Use: "list", Short: "List the cached images", Args: noArgs},
		func(ctx context.Context, at *client.Client, _ []string) error { return cli.Images(ctx, at, f, a.out) })
	list.Flags().IntVar(&f.Limit, "limit", 1000, "show at most `N` images")
	list.Flags().IntVar(&f.Offset, "offset", 0, "skip `N` images")
	pull := a.queryCommand(
		&cobra.Command{Use: "pull IMAGE", Short: "Pull an image before work needs it", Args: oneArg("an image")},
		func(ctx context.Context, at *client.Client, args []string) error {
			return cli.PullImage(ctx, at, args[0], string(f.Node), a.out)
		})
	remove := a.queryCommand(
		&cobra.Command{Use: "remove IMAGE", Short: "Remove an unused image", Args: oneArg("an image or its digest")},
		func(ctx context.Context, at *client.Client, args []string) error {
			return cli.RemoveImage(ctx, at, args[0], string(f.Node), a.out)
		})
	for _, sub := range []*cobra.Command{list, pull, remove} {
		sub.Flags().StringVar((*string)(&f.Node), "node", "", "only on this `node`")
		c.AddCommand(sub)
	}
	return c
}
