package cmd

import (
	"slices"

	"github.com/spf13/cobra"

	"yr/cli"
)

func (a *app) multinode() *cobra.Command {
	var t target
	c := &cobra.Command{
		Use:   "multinode login | -- COMMAND [ARG...]",
		Short: "Use the multinode client with this cluster, without Docker",
		Example: `  yr multinode login
  yr multinode -- multinode deploy tasks/ --project-name=shop`,
		RunE: func(c *cobra.Command, args []string) error {
			login := c.ArgsLenAtDash() < 0 && slices.Equal(args, []string{"login"})
			if !login && (len(args) == 0 || c.ArgsLenAtDash() != 0) {
				return usagef("yr multinode wants `login`, or -- and a command, as in `yr multinode -- multinode deploy tasks/ --project-name=shop`")
			}
			where, err := a.resolve(&t)
			if err != nil {
				return err
			}
			if login {
				return cli.MultinodeLogin(c.Context(), where, a.out)
			}
			named := slices.ContainsFunc([]string{"address", "file", "log-dir-prefix"}, c.Flags().Changed)
			return cli.RunMultinode(c.Context(), where, named, args, a.out)
		},
	}
	return t.longFlags(c)
}
