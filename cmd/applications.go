package cmd

import (
	"context"

	"github.com/spf13/cobra"

	"yr/cli"
	"yr/gateway/client"
	"yr/pkg/yr"
	"yr/workloads/appspec"
)

// The commands about applications and their secrets.

// applicationCommand completes a command about one application. name is read when the command runs.
func (a *app) applicationCommand(c *cobra.Command, name func() string, do func(cli.Application, context.Context) error) *cobra.Command {
	var t target
	tenant := c.Flags().String("tenant", "", "the `tenant` whose application it is")
	c.RunE = func(c *cobra.Command, _ []string) error {
		id, err := cli.ApplicationID(name(), yr.Tenant(*tenant))
		if err != nil {
			return usageError{err}
		}
		return a.ask(&t, func(at *client.Client) error {
			return do(cli.Application{ID: id, Where: t.Where, Client: at, Out: a.out}, c.Context())
		})
	}
	return a.formatFlag(t.longFlags(c))
}

func (a *app) apps() *cobra.Command {
	command := func(verb, short string, do func(cli.Application, context.Context) error) *cobra.Command {
		c := &cobra.Command{Use: verb + " [APP]", Short: short, Args: func(c *cobra.Command, args []string) error {
			if len(args) > 1 {
				return usagef("%s takes one application, and %q is left over; see --help", c.CommandPath(), args[1])
			}
			return nil
		}}
		return a.applicationCommand(c, func() string { return c.Flags().Arg(0) }, do)
	}
	var number int
	var withSecrets bool
	rollback := command("rollback", "Release a copy of an earlier release", func(target cli.Application, ctx context.Context) error {
		return target.Rollback(ctx, number, withSecrets)
	})
	rollback.Flags().IntVar(&number, "to", 0, "the `number` of the release (default: the one before the current release)")
	rollback.Flags().BoolVar(&withSecrets, "with-secrets", false, "also restore the values that its secrets had, for later releases too")
	var dryRun bool
	move := command("move", "Move the tasks of other releases to the current release", func(target cli.Application, ctx context.Context) error {
		return target.Move(ctx, dryRun)
	})
	move.Flags().BoolVar(&dryRun, "dry-run", false, "only say which tasks can move")
	var relocation appspec.Relocation
	const relocates = "Move an application and its lasting folders to another node"
	relocate := command("relocate", relocates, func(target cli.Application, ctx context.Context) error {
		if relocation.To == "" {
			return usagef("name the node with --to; `yr nodes` lists them")
		}
		return target.Relocate(ctx, relocation)
	})
	relocate.Flags().StringVar((*string)(&relocation.To), "to", "", "the `node` that gets the folders")
	relocate.Flags().BoolVar(&relocation.NoCopy, "no-copy", false, "use the files that this node has already")
	var yes bool
	remove := command("remove", "Remove an application with its releases, secrets, tasks and actors", func(target cli.Application, ctx context.Context) error {
		return target.Remove(ctx, yes)
	})
	remove.Flags().BoolVarP(&yes, "yes", "y", false, "delete stored tasks and actors without asking")
	group := commandGroup("apps", "Show, roll back and remove applications, and run commands in them", `  yr apps list
  yr apps history             in the folder of the application
  yr apps rollback shop --to 3`)
	group.AddCommand(a.appsList(), command("show", "Show the current release, with its URLs", cli.Application.Show),
		command("history", "List the releases", cli.Application.History), a.appsRun(), rollback, move, relocate,
		a.appsRestore(), remove)
	return group
}

func (a *app) appsRun() *cobra.Command {
	c := &cobra.Command{
		Use: "run [COMMAND [ARGUMENT...]]", Short: "Run a command or a shell in the current release",
		Example: `  yr apps run python manage.py createsuperuser
  yr apps run --app shop                          a shell
  yr apps run 'pg_dump "$DATABASE_URL"' > shop.sql`,
	}
	c.Flags().SetInterspersed(false) // later options are the command's
	name := c.Flags().String("app", "", "the `application` (default: the one in the current folder)")
	noTerminal := c.Flags().Bool("no-tty", false, "give the command pipes, even if this is a terminal")
	return a.applicationCommand(c, func() string { return *name }, func(target cli.Application, ctx context.Context) error {
		return exitStatus(target.Run(ctx, c.Flags().Args(), *noTerminal))
	})
}

func (a *app) appsList() *cobra.Command {
	var t target
	c := &cobra.Command{Use: "list", Short: "List the applications", Args: noArgs}
	tenant := c.Flags().String("tenant", "", "list only those of this `tenant`")
	c.RunE = func(c *cobra.Command, _ []string) error {
		return a.ask(&t, func(at *client.Client) error { return cli.ListApplications(c.Context(), at, yr.Tenant(*tenant), a.out) })
	}
	return a.formatFlag(t.longFlags(c))
}

func (a *app) secrets() *cobra.Command {
	command := func(c *cobra.Command, do func(cli.Application, context.Context) error) *cobra.Command {
		name := c.Flags().String("app", "", "the `application` (default: the one in the current folder)")
		return a.applicationCommand(c, func() string { return *name }, do)
	}
	set := &cobra.Command{
		Use: "set [NAME[=VALUE]...]", Short: "Store secrets for the next release",
		Example: `  yr secrets set DATABASE_URL                 asks for the value
  yr secrets set TLS_KEY < key.pem
  yr secrets set --env-file .env.staging --app shop-staging`,
	}
	files := set.Flags().StringArray("env-file", nil, "store the variables of this `file`; may be repeated")
	remove := &cobra.Command{Use: "delete NAME...", Short: "Delete secrets", Args: func(_ *cobra.Command, args []string) error {
		if len(args) == 0 {
			return usagef("yr secrets delete wants the names of secrets; `yr secrets list` shows them")
		}
		return nil
	}}
	group := commandGroup("secrets", "Set, list and delete the secrets of an application", set.Example)
	group.AddCommand(
		command(set, func(target cli.Application, ctx context.Context) error {
			return target.SetSecrets(ctx, set.Flags().Args(), *files)
		}),
		command(&cobra.Command{Use: "list", Short: "List the names of the secrets", Args: noArgs}, cli.Application.ListSecrets),
		command(remove, func(target cli.Application, ctx context.Context) error {
			return target.DeleteSecrets(ctx, remove.Flags().Args())
		}))
	return group
}
