package cmd

import (
	"path/filepath"
	"strconv"

	"github.com/spf13/cobra"

	"yr/cli"
	"yr/pkg/yr"
)

func (a *app) deploy() *cobra.Command {
	var t target
	var watch bool
	var checks releaseChecks
	opt := cli.DeployOptions{Service: yr.Service{}.WithDefaults()}
	c := &cobra.Command{
		Use:   "deploy FOLDER | FILE[:OBJECT] | --command COMMAND [--name SERVICE/NAME]",
		Short: "Release an application, or put a function or command behind a URL",
		Long: `With a FOLDER, makes one release of the services, tasks, schedules and actors that
[tool.yr] in its pyproject.toml declares. See also yr apps and yr secrets.

With a FILE, uploads the file's folder, starts an instance, and registers the function.
In a Python file OBJECT is a handler(event, context), an ASGI or WSGI application,
a factory of one, or a Gradio interface. In a jar it is CLASS::METHOD. A C++ program
needs none. With --command, any program that listens on $PORT is served from the
current folder.

Deploying a name again replaces its code and its options: an option that is
left out has its default again. Published versions do not change.`,
		Example: `  yr deploy .
  yr deploy . --name shop-staging --env-file .env.staging --dry-run
  yr deploy app.py:handler --name demo/hello
  yr deploy shop.web:app --name shop -r requirements.txt --min 1 --public
  yr deploy 'shop.py:create_app("live")' --public --host shop.example.com
  yr deploy target/app.jar:com.example.Greeter::serve
  yr deploy build/greeter
  yr deploy --command 'streamlit run app.py --server.port $PORT' --pip streamlit
  yr deploy app.py:app --watch`,
		Args: func(c *cobra.Command, args []string) error {
			if opt.Command != "" && len(args) > 0 {
				return usagef("give either --command or a file, and put the command in quotes; %q is left over", args[0])
			} else if opt.Command != "" {
				return nil
			}
			return oneArg("such as app.py:handler, or . for the project here")(c, args)
		},
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) > 0 {
				opt.Entry = args[0]
			}
			where, err := a.resolve(&t)
			if err != nil {
				return err
			}
			if filepath.Base(opt.Entry) == "pyproject.toml" {
				opt.Entry = filepath.Dir(opt.Entry) + "/"
			}
			if isProjectFolder(opt.Entry, opt.Code.Source) {
				return a.release(c, where, opt, watch, checks)
			}
			if checks.strictClasses {
				return usagef("--strict-classes compares releases of an application; give the folder of its pyproject.toml")
			}
			if checks.upgrade {
				return usagef("--upgrade is for the packages of an application; give the folder of its pyproject.toml")
			}
			if checks.dryRun {
				return usagef("--dry-run compares releases of an application; give the folder of its pyproject.toml")
			}
			if opt.Once && !c.Flags().Changed("max") {
				opt.Instances.Max = 1
			}
			if warning := yr.CPUWarning(opt.CPU); warning != "" {
				a.out.Warnf("%s", warning)
			}
			if watch {
				return cli.Watch(c.Context(), where, opt, a.out)
			}
			return cli.Deploy(c.Context(), where, opt, a.out)
		},
	}
	flags := c.Flags()
	flags.StringVar(&opt.Name, "name", "", "`SERVICE/NAME`, or NAME in the service default (default: the module's name); for a folder, the application's name")
	flags.StringVar((*string)(&opt.Tenant), "tenant", "", "the `tenant` whose function it is")
	flags.StringVar(&opt.Runtime, "runtime", "", "its `runtime`, such as python3.12 or java21 (default: python3 or java8)")
	flags.StringVar(&opt.Description, "description", "", "a `text` to keep with it")
	flags.StringVar(&opt.Code.Source, "working-dir", "", "the `folder` or zip to upload, or the URI of a package (default: the file's folder)")
	flags.StringVar(&opt.Edition, "edition", "", "its `edition` (default: $YR_EDITION, or that of the code's project)")
	codeFlags(flags, &opt.Code)
	flags.StringVar(&opt.Image, "image", "", "run in a container of this `image`")
	envFlags(c, &opt.Variables, "a variable of its environment")
	resourceFlags(flags, &opt.CPU, &opt.Memory, &opt.Resources, "of an instance")
	flags.IntVar(&opt.Instances.Min, "min", 0, "keep at least `N` instances")
	flags.IntVar(&opt.Instances.Max, "max", opt.Instances.Max, "start at most `N` instances")
	flags.IntVar(&opt.Concurrency, "concurrency", opt.Concurrency, "`N` requests at once in one instance")
	flags.Var((*wholeSeconds)(&opt.Timeout), "timeout", "how long a request may run")
	flags.Var((*wholeSeconds)(&opt.IdleTime), "idle-time", "how long an instance stays that is not needed")
	flags.Var((*wholeSeconds)(&opt.QueueTimeout), "queue-timeout", "how long a request may wait for a slot (default: while the queue moves, up to --timeout)")
	flags.IntVar(&opt.QueueLength, "queue-length", opt.QueueLength, "at most `N` requests wait")
	flags.StringVar(&opt.Affinity, "affinity", "", "keep visitors at one instance by `cookie`, header:NAME or none (default: cookie for commands and Gradio)")
	const buffer = "the node holds the bodies of slow visitors (default: true for WSGI and commands from edition 0.5)"
	flags.BoolFunc("buffer", buffer, func(text string) error {
		on, err := strconv.ParseBool(text)
		opt.Buffer = &on
		return err
	})
	flags.StringVar(&opt.Command, "command", "", "a shell `command` that listens on 127.0.0.1:$PORT, in place of a file")
	flags.StringVar(&opt.ReadyPath, "ready-path", "", "a web application is ready when this `path` answers with a success (default: when it listens)")
	flags.StringVar(&opt.ReadyCommand, "ready-command", "", "the command is ready when this shell `command` exits with 0")
	flags.StringVar(&opt.ReadyEvent, "ready-event", "", "a handler is ready when it returns a result for this `JSON`")
	flags.Var((*wholeSeconds)(&opt.MinUptime), "min-uptime", "how long a command with --no-port must stay up to count as started (default: 5s)")
	flags.BoolVar(&opt.AllowServerErrors, "allow-server-errors", false, "release a web application although it answers / with a server error")
	flags.BoolVar(&opt.NoPort, "no-port", false, "the command takes no requests; --min copies of it are kept running")
	flags.BoolVar(&checks.upgrade, "upgrade", false, "install the newest packages that a folder's requirements allow")
	flags.BoolVar(&opt.Once, "once", false, "keep one copy of the command running, and never two: the old one stops before the new one starts")
	flags.BoolVar(&checks.strictClasses, "strict-classes", false,
		"refuse a folder's release if stored values may not fit its classes (default: true from edition 0.5)")
	flags.BoolVar(&checks.dryRun, "dry-run", false, "load a folder's release and print the differences, but release nothing")
	flags.BoolVar(&watch, "watch", false, "deploy again whenever a file is saved, and show the logs")
	flags.StringVar(&opt.Initializer, "initializer", "", "a `function` that each instance calls before its first request")
	flags.Var((*wholeSeconds)(&opt.InitTimeout), "initializer-timeout", "how long the code may take to load and initialize, or a command to become ready")
	flags.StringVar(&opt.PreStop, "pre-stop", "", "a `function` that each instance calls before it ends")
	flags.Var((*wholeSeconds)(&opt.PreStopTimeout), "pre-stop-timeout", "how long that function may run, or a command may take to end after SIGTERM")
	flags.BoolVar(&opt.Public, "public", false, "callers need no token; publish values.frontend.public_port for them, and no other port")
	flags.StringArrayVar(&opt.Hosts, "host", nil, "a web application is at / of the public port under this `name`, or with '*' under every name; may be repeated")
	flags.BoolVar(&opt.Idempotent, "idempotent", false, "a request may run again when its instance died")
	flags.BoolVar(&opt.Sessions, "sessions", false, "sessions have histories, and their requests take turns")
	flags.BoolVar(&opt.Contexts, "session-contexts", false, "no instance serves two session contexts")
	return a.formatFlag(targetFlags(c, &t))
}
