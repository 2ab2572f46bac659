package cmd

import (
	"github.com/spf13/cobra"

	"yr/cli"
	"yr/gateway/client"
	"yr/gateway/httpapi"
	"yr/pkg/edition"
)

func (a *app) edition() *cobra.Command {
	var t target
	c := a.formatFlag(targetFlags(&cobra.Command{
		Use:   "edition",
		Short: "Show the project's and the cluster's edition, and what raising them would change",
		Args:  noArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			ask := func(command func(*client.Client) error) error { return a.ask(&t, command) }
			return cli.ShowEditions(c.Context(), ask, a.out)
		},
	}, &t))
	c.AddCommand(a.setEdition())
	return c
}

func (a *app) setEdition() *cobra.Command {
	var t target
	var change httpapi.EditionChange
	c := a.formatFlag(targetFlags(&cobra.Command{
		Use:   "set EDITION",
		Short: "Raise the edition of the running cluster",
		Long: `Raise the edition of the running cluster. Every node must run at least that
version of yr, and older nodes cannot join afterwards. An edition is never
lowered. A rule that needs a restart is shown as pending, with the next step.`,
		RunE: func(c *cobra.Command, args []string) (err error) {
			if len(args) != 1 || args[0] == "" {
				return usagef("name one edition, as in `yr edition set %s`", edition.Newest)
			}
			if change.Edition, err = edition.Parse(args[0]); err != nil {
				return err
			}
			return a.ask(&t, func(at *client.Client) error { return cli.RaiseClusterEdition(c.Context(), at, change, a.out) })
		},
	}, &t))
	c.Flags().BoolVar(&change.DryRun, "dry-run", false, "check the nodes and say what would change, but change nothing")
	return c
}
