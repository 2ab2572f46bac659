package cmd

import (
	"cmp"
	"context"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"yr/cli"
	"yr/cli/yrcli"
	"yr/pkg/tokens"
	"yr/pkg/yr"
)

// yrcliApp is the state that the commands share when the binary runs as yrcli, openYuanrong's client for function services.
type yrcliApp struct {
	*app
	server yrcli.Server
	tenant yr.Tenant
	fields []string // PATH.TO.FIELD=VALUE, of deploy-language-rt
}

const deployRuntime = "deploy-language-rt"

func (a *app) runYrcli(ctx context.Context, args []string) int {
	y := &yrcliApp{app: a}
	root := y.command()
	if c, _, err := root.Find(args); err == nil && c.Name() == deployRuntime {
		args = slices.DeleteFunc(slices.Clone(args), func(arg string) bool {
			field, isOption := strings.CutPrefix(arg, "--")
			name, _, hasValue := strings.Cut(field, "=")
			isField := isOption && hasValue && c.Flag(name) == nil
			if isField {
				y.fields = append(y.fields, field)
			}
			return isField
		})
	}
	root.SetArgs(append([]string{}, args...)) // nil would be os.Args
	return report(root.ExecuteContext(ctx))
}

func (y *yrcliApp) command() *cobra.Command {
	root := &cobra.Command{
		Use:   "yrcli",
		Short: "Deploy and call function services, with the commands of openYuanrong",
		Example: `  yrcli --server-address 10.0.0.1:8888 deploy --code-path . --function-json function.json
  yrcli --server-address 10.0.0.1:8888 invoke -f demo@hello --payload '{"name": "Ada"}'`,
		SilenceErrors: true, SilenceUsage: true, Version: y.version,
	}
	onlyCommands(root)
	root.SetFlagErrorFunc(flagError)
	flags := root.PersistentFlags()
	variables := map[*string]string{}
	text := func(into *string, name, variable, usage string) {
		flags.StringVar(into, name, "", usage+" (default $"+variable+")") // the default is empty, or the help would print the variable's value
		variables[into] = variable
	}
	text(&y.server.Address, "server-address", "YR_SERVER_ADDRESS", "`HOST:PORT` of any node; without it, the cluster of this machine")
	text(&y.server.Token, "jwt-token", "YR_JWT_TOKEN", "the cluster's `token` or a tenant's, also from $YR_TOKEN")
	text(&y.server.CA, "ca-cert", "YR_VERIFY_FILE", "use TLS, and trust the authority in this `file`")
	text(&y.server.Cert, "client-cert", "YR_CERT_FILE", "a `file` with this client's certificate")
	text(&y.server.Key, "client-key", "YR_PRIVATE_KEY_FILE", "a `file` with its key")
	text(&y.server.AuthType, "client-auth-type", "YR_CLIENT_AUTH_TYPE", "`mutual`, or one-way to show no certificate")
	insecure := yr.VariableIsOn("YR_INSECURE")
	flags.BoolVar(&y.server.Insecure, "insecure", insecure, "use TLS, and trust any certificate (default $YR_INSECURE)")
	flags.StringVar((*string)(&y.tenant), "user", string(yr.DefaultTenant), "the `tenant`")
	flags.String("ds-address", "", "has no effect: code goes to the server's `address`")
	level := flags.String("log-level", "INFO", "the `level` DEBUG says more")
	root.PersistentPreRun = func(*cobra.Command, []string) {
		for into, variable := range variables {
			*into = cmp.Or(*into, os.Getenv(variable))
		}
		y.server.Token = cmp.Or(y.server.Token, os.Getenv("YR_TOKEN"))
		if !flags.Changed("user") {
			y.tenant = cmp.Or(tokens.TenantOf(y.server.Token), y.tenant)
		}
		y.server.AuthType, y.out.Verbose = cmp.Or(y.server.AuthType, "mutual"), strings.EqualFold(*level, "DEBUG")
	}
	const aPackage = "a package such as ds://code.zip"
	root.AddCommand(
		y.deployCode(), y.deployRuntime(), y.publishVersion(), y.query(), y.listPage(), y.delete(),
		y.call("invoke", "Call a function", false), y.call("async-invoke", "Call a function, and print the request's ID at once", true), y.asyncResult(),
		y.sandbox(), y.exec(), y.cp(),
		y.oneArgCommand("clear PACKAGE", "Remove a package of code", aPackage, yrcli.User.Clear),
		y.oneArgCommand("download PACKAGE", "Fetch a package of code into the current directory", aPackage, yrcli.User.Download),
	)
	root.AddCommand(y.tokenCommands()...)
	root.AddCommand(&cobra.Command{Use: "run-spark", Hidden: true, DisableFlagParsing: true, RunE: func(*cobra.Command, []string) error {
		return usagef("yrcli run-spark is not part of yr %s; `yrcli --help` lists the commands", y.version)
	}})
	return root
}

// connected completes a command that connects to the cluster.
func (y *yrcliApp) connected(c *cobra.Command, do func(context.Context, yrcli.User) error) *cobra.Command {
	if c.Args == nil {
		c.Args = noArgs
	}
	c.RunE = func(c *cobra.Command, _ []string) error {
		y.server.Warnings = y.out
		at, err := y.server.Connect()
		if err != nil {
			return err
		}
		defer at.Close()
		return do(c.Context(), yrcli.User{At: at, Tenant: y.tenant, Out: y.out})
	}
	return c
}

// functionFlag adds -f, and returns a function that parses its value.
func (y *yrcliApp) functionFlag(c *cobra.Command) func() (yr.URN, error) {
	name := c.Flags().StringP("function-name", "f", "", "the function, `SERVICE@NAME[:VERSION]`")
	return func() (yr.URN, error) {
		if *name == "" {
			return yr.URN{}, usagef("%s wants a function: -f SERVICE@NAME", c.CommandPath())
		}
		return cli.FunctionName(*name, y.tenant)
	}
}

// withFunction completes a command that needs -f.
func (y *yrcliApp) withFunction(c *cobra.Command, do func(context.Context, yrcli.User, yr.URN) error) *cobra.Command {
	function := y.functionFlag(c)
	return y.connected(c, func(ctx context.Context, u yrcli.User) error {
		name, err := function()
		if err != nil {
			return err
		}
		return do(ctx, u, name)
	})
}

// oneArgCommand builds a command with one argument.
func (y *yrcliApp) oneArgCommand(use, short, argument string, do func(yrcli.User, context.Context, string) error) *cobra.Command {
	c := &cobra.Command{Use: use, Short: short, Args: oneArg(argument)}
	return y.connected(c, func(ctx context.Context, u yrcli.User) error { return do(u, ctx, c.Flags().Arg(0)) })
}

func (y *yrcliApp) deployCode() *cobra.Command {
	var code cli.Code
	c := &cobra.Command{Use: "deploy", Short: "Upload code, and register a function with it"}
	flags := c.Flags()
	flags.StringVar(&code.Source, "code-path", ".", "the `folder` or zip to upload")
	codeFlags(flags, &code)
	file := flags.String("function-json", "", "a `file` that describes the function; without it the code is only uploaded")
	skip := flags.Bool("skip-package", false, "upload nothing: the file says where the code is")
	update := flags.Bool("update", false, "change the function if there is one")
	backend, format := flags.String("backend", "ds", "only `ds`"), flags.String("format", "zip", "only `zip`")
	return y.connected(c, func(ctx context.Context, u yrcli.User) error {
		switch {
		case *backend != "ds" || *format != "zip":
			return usagef("code is kept as a zip in the cluster; use --backend ds and --format zip")
		case *file == "" && (*skip || len(code.Requirements)+len(code.Pip) > 0):
			return usagef("--skip-package, -r and --pip are about a function; describe it with --function-json")
		case *skip:
			code.Source = ""
		}
		return u.Deploy(ctx, code, *file, *update)
	})
}

var pythonRuntime = regexp.MustCompile(`^python3(\.(9|[1-9]\d))?$`)

func (y *yrcliApp) deployRuntime() *cobra.Command {
	c := &cobra.Command{Use: deployRuntime + " [--FIELD=VALUE]...", Short: "Change the default function of a Python version, which is built in"}
	runtime := c.Flags().String("runtime", "python3", "`python3.9` or newer")
	file := c.Flags().String("function-json", "", "a `file` that describes the function")
	c.Flags().Bool("sdk", false, "has no effect: programs and services have the same workers")
	c.Flags().Bool("no-rootfs", false, "has no effect: workers are plain processes")
	return y.connected(c, func(ctx context.Context, u yrcli.User) error {
		if !pythonRuntime.MatchString(*runtime) {
			return usagef("--runtime %.40q is not python3.9 or a newer one", *runtime)
		}
		return u.DeployRuntime(ctx, *runtime, *file, y.fields)
	})
}

func (y *yrcliApp) publishVersion() *cobra.Command {
	c := &cobra.Command{Use: "publish", Short: "Make a version of a function"}
	version := c.Flags().StringP("version", "v", "", "its `name` (default: after the time)")
	return y.withFunction(c, func(ctx context.Context, u yrcli.User, name yr.URN) error {
		name.Version = cmp.Or(*version, name.Version)
		return cli.Publish(ctx, u.At, name, "", u.Out)
	})
}

func (y *yrcliApp) query() *cobra.Command {
	c := &cobra.Command{Use: "query", Short: "Show a function or an instance as JSON"}
	function, instance := y.functionFlag(c), c.Flags().StringP("instance-id", "i", "", "an instance's `ID`, instead of a function")
	return y.connected(c, func(ctx context.Context, u yrcli.User) error {
		if *instance != "" {
			return u.QueryInstance(ctx, *instance)
		}
		name, err := function()
		if err != nil {
			return err
		}
		return u.Query(ctx, name)
	})
}

func (y *yrcliApp) listPage() *cobra.Command {
	const maxPage, maxSize = 10_000, 1000
	c := &cobra.Command{Use: "list [function|instance]", Short: "List functions or instances", Args: cobra.ArbitraryArgs}
	page, size := c.Flags().Int("page", 1, "show page `N`"), c.Flags().Int("page-size", maxSize, "`N` entries are a page")
	return y.connected(c, func(ctx context.Context, u yrcli.User) error {
		if *page < 1 || *page > maxPage || *size < 1 || *size > maxSize {
			return usagef("--page is 1 to %d, and --page-size 1 to %d", maxPage, maxSize)
		}
		switch what := strings.Join(c.Flags().Args(), " "); what {
		case "", "function", "functions":
			return u.ListFunctions(ctx, *page, *size)
		case "instance", "instances":
			return u.ListInstances(ctx, *page, *size)
		default:
			return usagef("yrcli cannot list %q; there are function and instance", what)
		}
	})
}

func (y *yrcliApp) delete() *cobra.Command {
	c := &cobra.Command{Use: "delete", Short: "Delete a version of a function, and its code"}
	version := c.Flags().StringP("version", "v", "latest", "which `version`; '' is all of them")
	keep := c.Flags().Bool("no-clear-package", false, "keep the code")
	return y.withFunction(c, func(ctx context.Context, u yrcli.User, name yr.URN) error {
		if name.Version == "" || c.Flags().Changed("version") {
			name.Version = *version
		}
		return u.Delete(ctx, name, !*keep)
	})
}

func (y *yrcliApp) call(use, short string, async bool) *cobra.Command {
	opt, timeout := cli.InvokeOptions{Async: async}, wholeSeconds(30)
	c := &cobra.Command{Use: use, Short: short}
	c.Flags().StringVar(&opt.Event, "payload", "", "the event, as `JSON`")
	c.Flags().StringArrayVar(&opt.Headers, "header", nil, "a header of the request, `NAME:VALUE`; may be repeated")
	c.Flags().Var(&timeout, "timeout", "how long to wait")
	if async {
		c.Flags().StringVar(&opt.Webhook, "webhook", "", "post the result to this `URL`")
	} else {
		c.Flags().BoolVar(&opt.Async, "async", false, "print the request's ID at once")
	}
	return y.withFunction(c, func(ctx context.Context, u yrcli.User, name yr.URN) error {
		opt.Timeout = time.Duration(timeout) * time.Second
		return cli.Invoke(ctx, u.At, name, opt, u.Out)
	})
}

func (y *yrcliApp) asyncResult() *cobra.Command {
	c := &cobra.Command{Use: "async-result", Short: "Show how far an asynchronous call is, as JSON"}
	id := c.Flags().StringP("request-id", "r", "", "the request's `ID`")
	return y.connected(c, func(ctx context.Context, u yrcli.User) error {
		if *id == "" {
			return usagef("yrcli async-result wants a request: -r ID")
		}
		return cli.Result(ctx, u.At, *id, false, u.Out)
	})
}
