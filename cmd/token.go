package cmd

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"yr/cli"
	"yr/gateway/client"
	"yr/pkg/tokens"
	"yr/pkg/yr"
)

func (a *app) token() *cobra.Command {
	c := &cobra.Command{
		Use:   "token",
		Short: "Create, list and revoke the tokens of tenants",
		Long: `A tenant's token reaches only that tenant's services, jobs, tasks, actors and keys.
Its role says what it may do there: a viewer reads, a user calls, and a developer
does both, deploys and runs code. yr doctor says what keeps that code from a node's
files. Code that you distrust needs containers.`,
		Example: `  export YR_TOKEN=$(yr token create --tenant shop --role developer --ttl 8h)
  yr deploy app.py:handler --name shop/price --address 10.0.0.1
  yr token list
  yr token revoke tok-4x2k7qpd6m3zr5wa`,
	}
	onlyCommands(c)
	var tenant yr.Tenant
	list := a.queryCommand(&cobra.Command{Use: "list", Short: "List the valid tokens", Args: noArgs},
		func(ctx context.Context, at *client.Client, _ []string) error {
			return cli.Tokens(ctx, at, tenant, a.out)
		})
	list.Flags().StringVar((*string)(&tenant), "tenant", "", "only those of this `tenant`")
	c.AddCommand(a.createToken(), list,
		a.queryCommand(&cobra.Command{Use: "revoke ID", Short: "Revoke a token, and end the requests and sessions that use it", Args: oneArg("the ID of a token, or the token")},
			func(ctx context.Context, at *client.Client, args []string) error {
				return cli.RevokeToken(ctx, at, args[0], a.out)
			}),
		a.queryCommand(&cobra.Command{Use: "whoami", Short: "Show the tenant and role that commands have", Args: noArgs},
			func(ctx context.Context, at *client.Client, _ []string) error { return cli.WhoAmI(ctx, at, "", a.out) }),
	)
	return c
}

func (a *app) createToken() *cobra.Command {
	wanted, ttl := tokens.Request{}, lifetime(tokens.DefaultTTL/time.Second)
	c := a.queryCommand(&cobra.Command{Use: "create --tenant TENANT --role ROLE", Short: "Create a token and print it", Args: noArgs},
		func(ctx context.Context, at *client.Client, _ []string) error {
			if wanted.Tenant == "" || wanted.Role == "" {
				return usagef("yr token create needs --tenant, and --role viewer, user or developer")
			}
			wanted.TTL = (*int64)(&ttl)
			return cli.CreateToken(ctx, at, wanted, a.out)
		})
	c.Flags().StringVar((*string)(&wanted.Tenant), "tenant", "", "the `tenant` that it reaches")
	c.Flags().StringVar((*string)(&wanted.Role), "role", "", "the `role`: viewer, user or developer")
	c.Flags().StringVar(&wanted.Name, "name", "", "a `name` for lists and the audit log")
	c.Flags().Var(&ttl, "ttl", "how long it is valid, such as 30m, 8h or 7d, which is the longest; 0: until it is revoked")
	return c
}

func (a *app) audit() *cobra.Command {
	var tenant, from string
	var limit int
	c := a.queryCommand(&cobra.Command{Use: "audit", Short: "Show who changed what, the newest change first", Args: noArgs},
		func(ctx context.Context, at *client.Client, _ []string) error {
			return cli.Audit(ctx, at, yr.Tenant(tenant), from, limit, a.out)
		})
	c.Flags().StringVar(&tenant, "tenant", "", "only the changes of this `tenant`")
	c.Flags().StringVar(&from, "from", "", "go on at this `position`, which the last page printed")
	c.Flags().IntVar(&limit, "limit", 100, "show at most `N` entries")
	return c
}

// queryCommand completes a command that queries a node and can print JSON.
func (a *app) queryCommand(c *cobra.Command, do func(ctx context.Context, at *client.Client, args []string) error) *cobra.Command {
	var t target
	c.DisableFlagsInUseLine = true
	c.RunE = func(c *cobra.Command, args []string) error {
		return a.ask(&t, func(at *client.Client) error { return do(c.Context(), at, args) })
	}
	return a.formatFlag(targetFlags(c, &t))
}

// lifetime is a token's lifetime in seconds. The flag also accepts 0 and a number of days.
type lifetime int64

func (l *lifetime) Set(text string) error {
	var seconds wholeSeconds
	if days, err := strconv.ParseUint(strings.TrimSuffix(text, "d"), 10, 16); err == nil && (days == 0 || strings.HasSuffix(text, "d")) {
		seconds = wholeSeconds(days) * 24 * 3600
	} else if seconds.Set(text) != nil {
		return errors.New("write whole seconds such as 3600, a time such as 30m, 8h or 7d, or 0 for a token that never expires")
	}
	*l = lifetime(seconds)
	return nil
}

func (l *lifetime) String() string { return (time.Duration(*l) * time.Second).String() }
func (*lifetime) Type() string     { return "duration" }
