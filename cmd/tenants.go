package cmd

import (
	"context"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"yr/cli"
	"yr/gateway/client"
	"yr/gateway/httpapi"
	"yr/pkg/yr"
)

func (a *app) tenants() *cobra.Command {
	list := func(ctx context.Context, at *client.Client, _ []string) error { return cli.Tenants(ctx, at, a.out) }
	c := a.queryCommand(&cobra.Command{
		Use:   "tenants",
		Short: "List, limit, suspend and remove tenants",
		Long: `A tenant exists as soon as a token or a program names it. Without a command, this
lists the tenants. A tenant's token shows only its own, and changes nothing.`,
		Example: `  yr tenants show lab
  yr tenants quota lab max_cpu=8000 max_shared_memory_mb=2048
  yr tenants suspend lab
  yr tenants remove lab --yes`,
		Args: noArgs,
	}, list)
	c.AddCommand(
		a.queryCommand(&cobra.Command{Use: "list", Short: "List the tenants and what they use", Args: noArgs}, list),
		a.tenantCommand("show", "Show what a tenant uses of each limit", cli.ShowTenant),
		a.tenantQuota(),
		a.tenantCommand("suspend", "Refuse a tenant's tokens and end its workers; its data stays", cli.SuspendTenant),
		a.tenantCommand("resume", "Let a suspended tenant work again", cli.ResumeTenant),
		a.removeTenant(),
	)
	return c
}

func (a *app) tenantCommand(name, short string, do func(context.Context, *client.Client, yr.Tenant, *cli.Output) error) *cobra.Command {
	return a.queryCommand(&cobra.Command{Use: name + " TENANT", Short: short, Args: oneArg("a tenant")},
		func(ctx context.Context, at *client.Client, args []string) error {
			if args[0] == "" {
				return usagef("the tenant's name is empty")
			}
			return do(ctx, at, yr.Tenant(args[0]), a.out)
		})
}

func (a *app) tenantQuota() *cobra.Command {
	return a.queryCommand(&cobra.Command{
		Use:   "quota TENANT NAME=VALUE...",
		Short: "Change a tenant's quota on all nodes",
		Long: `The names are those of the quota file, and a value replaces that of the file.
NAME=default removes the value again. Workers over a lowered quota are evicted.`,
		Example: `  yr tenants quota lab max_cpu=8000 max_gpus=4 max_resource.ssd=2`,
		Args:    usageArgs(cobra.MinimumNArgs(2)),
	}, func(ctx context.Context, at *client.Client, args []string) error {
		change := httpapi.TenantChange{Quota: map[string]float64{}}
		for _, pair := range args[1:] {
			name, text, _ := strings.Cut(pair, "=")
			switch amount, err := strconv.ParseInt(text, 10, 64); {
			case text == "default":
				change.Reset = append(change.Reset, name)
			case err != nil:
				return usagef("%q is not NAME=NUMBER or NAME=default, as in max_cpu=8000", pair)
			default:
				change.Quota[name] = float64(amount)
			}
		}
		return cli.ChangeTenant(ctx, at, yr.Tenant(args[0]), change, a.out)
	})
}

func (a *app) removeTenant() *cobra.Command {
	var yes bool
	c := a.tenantCommand("remove", "Delete a tenant with its tokens, its work and all that it has stored",
		func(ctx context.Context, at *client.Client, tenant yr.Tenant, out *cli.Output) error {
			if !yes {
				return usagef("this deletes all data of tenant %s for good; see `yr tenants show %[1]s`, and add --yes", tenant)
			}
			return cli.RemoveTenant(ctx, at, tenant, out)
		})
	c.Flags().BoolVarP(&yes, "yes", "y", false, "confirm that the tenant's data is deleted")
	return c
}
