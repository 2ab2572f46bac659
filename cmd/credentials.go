package cmd

import (
	"github.com/spf13/cobra"

	"yr/cli"
	"yr/gateway/client"
	"yr/pkg/credential"
	"yr/pkg/yr"
)

func (a *app) credentials() *cobra.Command {
	var t target
	c := a.formatFlag(targetFlags(&cobra.Command{
		Use:   "credentials",
		Short: "List and revoke the nodes' credentials, and replace the cluster's",
		Args:  noArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return a.ask(&t, func(at *client.Client) error { return cli.Credentials(c.Context(), at, a.out) })
		},
	}, &t))
	c.AddCommand(a.rotateCredentials(), a.revokeNode())
	return c
}

func (a *app) rotateCredentials() *cobra.Command {
	var t target
	var request credential.Rotation
	c := a.formatFlag(targetFlags(&cobra.Command{
		Use:   "rotate",
		Short: "Replace the cluster's token, its authority and the records' key",
		Long: `Replace the cluster's token, its authority and the records' key while the
cluster serves. Every node that ` + "`yr credentials`" + ` lists gets the new token, and
writes it to the file "token" of its data directory. It is not printed.
The rotation goes on if this command is interrupted.`,
		Args: noArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return a.ask(&t, func(at *client.Client) error { return cli.RotateCredentials(c.Context(), at, request, a.out) })
		},
	}, &t))
	c.Flags().BoolVar(&request.RevokeTokens, "revoke-tokens", false, "also revoke the tokens of all tenants")
	return c
}

func (a *app) revokeNode() *cobra.Command {
	var t target
	return targetFlags(&cobra.Command{
		Use:   "revoke NODE",
		Short: "Remove a node without a drain, and revoke its credential",
		Args:  oneArg("the name of a node"),
		RunE: func(c *cobra.Command, args []string) error {
			return a.ask(&t, func(at *client.Client) error { return cli.RevokeNode(c.Context(), at, yr.Node(args[0]), a.out) })
		},
	}, &t)
}
