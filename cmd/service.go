package cmd

import (
	"context"
	"io"
	"math"
	"os"
	"time"

	"github.com/spf13/cobra"

	"yr/cli"
	"yr/gateway/client"
	"yr/pkg/yr"
)

// The commands about a function that is deployed.

// functionCommand completes a command whose first argument names a function, and which takes the given number of further arguments.
func (a *app) functionCommand(c *cobra.Command, more int, do func(ctx context.Context, at *client.Client, u yr.URN, args []string) error) *cobra.Command {
	var t target
	tenant := c.Flags().String("tenant", "", "the `tenant` whose function it is")
	c.RunE = func(c *cobra.Command, args []string) error {
		if len(args) == 0 || len(args)-1 > more {
			return usagef("%s got %d arguments; write yr %s", c.CommandPath(), len(args), c.Use)
		}
		u, err := cli.FunctionName(args[0], yr.Tenant(*tenant))
		if err != nil {
			return usageError{err}
		}
		return a.ask(&t, func(at *client.Client) error {
			err := do(c.Context(), at, u, args[1:])
			return cli.SuggestApplication(c.Context(), at, u.Tenant, args[0], err)
		})
	}
	return t.longFlags(c)
}

// maxEvent exceeds the node's limit, so that the user gets the node's error, which names the limit.
const maxEvent = 128 << 20

func (a *app) invoke() *cobra.Command {
	var opt cli.InvokeOptions
	var timeout wholeSeconds
	c := &cobra.Command{
		Use:   "invoke NAME[:VERSION] [EVENT]",
		Short: "Call a deployed function with an event in JSON",
		Example: `  yr invoke demo/hello '{"name": "Ada"}'
  yr invoke demo/hello:v1 - < event.json`,
	}
	c.Flags().StringArrayVarP(&opt.Headers, "header", "H", nil, "a header of the request, `NAME:VALUE`; may be repeated")
	c.Flags().Var(&timeout, "timeout", "how long to wait (default: until the function's own timeout)")
	c.Flags().BoolVar(&opt.Stream, "stream", false, "print what the function writes to its stream, as it comes")
	c.Flags().BoolVar(&opt.Async, "async", false, "print an ID for yr result and return")
	c.Flags().StringVar(&opt.Webhook, "webhook", "", "like --async, and the result is posted to this `URL`")
	return a.functionCommand(c, 1, func(ctx context.Context, at *client.Client, u yr.URN, args []string) error {
		if len(args) > 0 {
			opt.Event = args[0]
		}
		if opt.Event == "-" {
			stop := context.AfterFunc(ctx, func() { os.Exit(exitFailed) }) // Ctrl-C does not end a read
			event, err := io.ReadAll(io.LimitReader(os.Stdin, maxEvent))
			if stop(); err != nil {
				return yr.Wrap("read the event", yr.ParamInvalid, err)
			}
			opt.Event = string(event)
		}
		opt.Timeout = time.Duration(timeout) * time.Second
		return cli.Invoke(ctx, at, u, opt, a.out)
	})
}

func (a *app) result() *cobra.Command {
	var t target
	var noWait bool
	c := &cobra.Command{
		Use:   "result ID",
		Short: "Wait for the answer to yr invoke --async",
		Args:  oneArg("the ID of a request"),
		RunE: func(c *cobra.Command, args []string) error {
			return a.ask(&t, func(at *client.Client) error { return cli.Result(c.Context(), at, args[0], !noWait, a.out) })
		},
	}
	c.Flags().BoolVar(&noWait, "no-wait", false, "show how far the call is, as JSON")
	return targetFlags(c, &t)
}

func (a *app) publish() *cobra.Command {
	c := &cobra.Command{
		Use:     "publish NAME [VERSION]",
		Short:   "Keep what is deployed as a version that never changes",
		Example: "  yr publish demo/hello v1",
	}
	note := c.Flags().String("description", "", "a `text` to keep with the version")
	return a.functionCommand(a.formatFlag(c), 1, func(ctx context.Context, at *client.Client, u yr.URN, args []string) error {
		if len(args) > 0 {
			u.Version = args[0]
		}
		return cli.Publish(ctx, at, u, *note, a.out)
	})
}

func (a *app) rollback() *cobra.Command {
	c := &cobra.Command{
		Use:   "rollback NAME",
		Short: "Bring back the previous release of a deployed function",
		Long: `Brings back the code, packages and options that the last deploy has replaced.
A second rollback undoes the first. Published versions and aliases do not change.`,
	}
	return a.functionCommand(a.formatFlag(c), 0, func(ctx context.Context, at *client.Client, u yr.URN, _ []string) error {
		return cli.Rollback(ctx, at, u, a.out)
	})
}

func (a *app) alias() *cobra.Command {
	var alias client.Alias
	c := &cobra.Command{
		Use:   "alias NAME [ALIAS VERSION[=PERCENT]...]",
		Short: "Give versions of a function another name, or list those names",
		Example: `  yr alias demo/hello live v1
  yr alias demo/hello live v1=90 v2=10
  yr alias demo/hello live v1 --rule 'user:in:ada,bob' --then v2
  yr alias demo/hello live --delete
  yr alias demo/hello`,
	}
	c.Flags().StringArrayVar(&alias.Rules.Rules, "rule", nil, "`KEY:OP:VALUE` about the header X-Invoke-Alias; if repeated, all must hold")
	c.Flags().StringVar(&alias.Rules.Gray, "then", "", "the `version` for requests of which the rules hold")
	anyRule := c.Flags().Bool("any", false, "one rule that holds is enough")
	remove := c.Flags().Bool("delete", false, "remove the alias")
	return a.functionCommand(a.formatFlag(c), math.MaxInt, func(ctx context.Context, at *client.Client, u yr.URN, args []string) error {
		if u.Version != "" { // NAME:ALIAS, as it is invoked
			args, u.Version = append([]string{u.Version}, args...), ""
		}
		ruled := len(alias.Rules.Rules) > 0
		switch {
		case ruled != (alias.Rules.Gray != ""):
			return usagef("--rule and --then go together; `yr alias --help` shows how")
		case len(args) == 0 && !*remove && !ruled:
			return cli.Aliases(ctx, at, u, a.out)
		case len(args) == 1 && *remove:
			return cli.DeleteAlias(ctx, at, u, args[0], a.out)
		case len(args) < 2 || *remove:
			return usagef("yr alias wants an alias with its versions, or an alias and --delete; `yr alias --help` shows how")
		}
		if alias.Name = args[0]; *anyRule {
			alias.Rules.Logic = "or"
		}
		return cli.SetAlias(ctx, at, u, alias, args[1:], a.out)
	})
}

func (a *app) undeploy() *cobra.Command {
	c := &cobra.Command{Use: "undeploy NAME[:VERSION]", Short: "Delete a function with all its versions, or one version"}
	return a.functionCommand(c, 0, func(ctx context.Context, at *client.Client, u yr.URN, _ []string) error {
		return cli.Undeploy(ctx, at, u, a.out)
	})
}
