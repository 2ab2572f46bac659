package cmd

import (
	"github.com/spf13/cobra"

	"yr/cli"
)

func (a *app) login() *cobra.Command {
	var t target
	c := &cobra.Command{
		Use:   "login [--ca FILE] ADDRESS",
		Short: "Save a cluster's address and token for commands and programs",
		Long: `Check a token at any node of a cluster, and save both in ~/.config/yr/login.json.
Commands and programs of this user then use that cluster, unless an option or
YR_SERVER_ADDRESS names another.`,
		Example: `  yr login 10.0.0.1 --token-file token
  yr login https://yr.example.com:8888 --ca ca.crt --token-file token`,
		Args: oneArg("the address of a node"),
		RunE: func(c *cobra.Command, args []string) error {
			t.Address = args[0]
			where, err := a.resolve(&t)
			if err != nil {
				return err
			}
			if where.Token == "" {
				return usagef("yr login needs a token; give it with --token-file, --token or YR_TOKEN")
			}
			return cli.Login(c.Context(), where, a.out)
		},
	}
	t.token.add(c.Flags())
	c.Flags().StringVar(&t.CA, "ca", "", "use TLS, and trust the authority in this `file` (default $YR_VERIFY_FILE)")
	return c
}

func (a *app) logout() *cobra.Command {
	return &cobra.Command{
		Use:   "logout",
		Short: "Delete the saved login",
		Args:  noArgs,
		RunE:  func(*cobra.Command, []string) error { return cli.Logout(a.out) },
	}
}
