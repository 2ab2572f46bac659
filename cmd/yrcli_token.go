package cmd

import (
	"cmp"
	"context"
	"time"

	"github.com/spf13/cobra"

	"yr/cli"
	"yr/cli/yrcli"
	"yr/pkg/tokens"
)

// The commands of yrcli about tokens. Any node is the IAM server.

func (y *yrcliApp) requireToken() *cobra.Command {
	wanted, ttl := tokens.Request{}, lifetime(tokens.DefaultTTL/time.Second)
	c := &cobra.Command{Use: "token-require", Short: "Create a token for a tenant"}
	c.Flags().StringVar((*string)(&wanted.Tenant), "tenant-id", "", "the `tenant` that it reaches")
	c.Flags().StringVar((*string)(&wanted.Role), "role", string(tokens.Developer), "the `role`: viewer, user or developer")
	c.Flags().Var(&ttl, "ttl", "how long it is valid; 0: until it is revoked")
	operator := c.Flags().String("operator-token", "", "the cluster's `token`")
	address := c.Flags().String("frontend-address", "", "`HOST:PORT` of any node")
	c.PreRun = func(*cobra.Command, []string) {
		y.server.Address, y.server.Token = cmp.Or(*address, y.server.Address), cmp.Or(*operator, y.server.Token)
	}
	return y.connected(c, func(ctx context.Context, u yrcli.User) error {
		wanted.TTL = (*int64)(&ttl)
		return cli.CreateToken(ctx, u.At, wanted, u.Out)
	})
}

// tokenSubcommand builds a command that acts on the value of --token.
func (y *yrcliApp) tokenSubcommand(use, short string, do func(context.Context, yrcli.User, string) error) *cobra.Command {
	c := &cobra.Command{Use: use, Short: short}
	token, address := c.Flags().String("token", "", "a tenant's `token`"), c.Flags().String("iam-address", "", "`HOST:PORT` of any node")
	c.PreRun = func(*cobra.Command, []string) {
		y.server.Address, y.server.Token = cmp.Or(*address, y.server.Address), *token
	}
	return y.connected(c, func(ctx context.Context, u yrcli.User) error {
		if !tokens.Is(*token) {
			return usagef("yrcli %s wants a tenant's token: --token TOKEN", use)
		}
		return do(ctx, u, *token)
	})
}

func (y *yrcliApp) tokenCommands() []*cobra.Command {
	return []*cobra.Command{
		y.requireToken(),
		y.tokenSubcommand("token-auth", "Check a token", func(ctx context.Context, u yrcli.User, token string) error {
			return cli.WhoAmI(ctx, u.At, token, u.Out)
		}),
		y.tokenSubcommand("token-abandon", "Revoke a token", func(ctx context.Context, u yrcli.User, token string) error {
			return cli.RevokeToken(ctx, u.At, token, u.Out)
		}),
	}
}
