package cmd

import (
	"github.com/spf13/cobra"

	"yr/cli"
)

func (a *app) dashboard() *cobra.Command {
	var t target
	var open bool
	c := &cobra.Command{
		Use:   "dashboard",
		Short: "Print a link that opens the dashboard and logs in once",
		Long: `Print a link that opens the dashboard and logs in. It works once, within five minutes.
The browser gets the rights of the token that this command uses, which on a node is the cluster's.`,
		Args: noArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			where, err := a.resolve(&t)
			if err != nil {
				return err
			}
			return cli.Dashboard(c.Context(), where, open, a.out)
		},
	}
	c.Flags().BoolVar(&open, "open", false, "open the link with xdg-open; other users of the machine may see it in the process list")
	return a.formatFlag(targetFlags(c, &t))
}
