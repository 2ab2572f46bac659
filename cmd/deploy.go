package cmd

import (
	"github.com/spf13/cobra"

	"yr/cli"
	"yr/pkg/yr"
)

func (a *app) deploy() *cobra.Command {
	var t target
	opt := cli.DeployOptions{Service: yr.Service{}.WithDefaults()}
	c := &cobra.Command{
		Use:   "deploy FILE[:OBJECT] [--name SERVICE/NAME]",
		Short: "Put a function or web application behind a URL",
		Long: `Uploads the folder of the file, loads the code in a worker, and registers it.
In a Python file OBJECT is a handler(event, context), or an ASGI or WSGI
application, or a factory of one. In a jar it is CLASS::METHOD. A C++ program
needs none.

Deploying a name again replaces its code and its options: an option that is
left out has its default again. Published versions do not change.`,
		Example: `  yr deploy app.py:handler --name demo/hello
  yr deploy shop.web:app --name shop -r requirements.txt --min 1 --public
  yr deploy 'shop.py:create_app("live")' --public --host shop.example.com
  yr deploy target/app.jar:com.example.Greeter::serve
  yr deploy build/greeter`,
		Args: oneArg("such as app.py:handler"),
		RunE: func(c *cobra.Command, args []string) error {
			opt.Entry = args[0]
			where, err := a.resolve(&t)
			if err != nil {
				return err
			}
			return cli.Deploy(c.Context(), where, opt, a.out)
		},
	}
	flags := c.Flags()
	flags.StringVar(&opt.Name, "name", "", "`SERVICE/NAME`, or NAME in the service default (default: the module's name)")
	flags.StringVar((*string)(&opt.Tenant), "tenant", "", "the `tenant` whose function it is")
	flags.StringVar(&opt.Runtime, "runtime", "", "its `runtime`, such as python3.12 or java21 (default: python3 or java8)")
	flags.StringVar(&opt.Description, "description", "", "a `text` to keep with it")
	flags.StringVar(&opt.Code.Source, "working-dir", "", "the `folder` or zip to upload, or the URI of a package (default: the file's folder)")
	codeFlags(flags, &opt.Code)
	envFlag(c, &opt.Env, "a variable of its environment")
	flags.IntVar(&opt.CPU, "cpu", 0, "`millicores` of an instance (default 300)")
	flags.IntVar(&opt.Memory, "memory", 0, "`MB` of an instance (default 128)")
	flags.Var(numberPairs(&opt.Resources), "resource", "another resource of an instance; may be repeated")
	flags.IntVar(&opt.Instances.Min, "min", 0, "keep at least `N` instances")
	flags.IntVar(&opt.Instances.Max, "max", opt.Instances.Max, "start at most `N` instances")
	flags.IntVar(&opt.Concurrency, "concurrency", opt.Concurrency, "`N` requests at once in one instance")
	flags.Var((*wholeSeconds)(&opt.Timeout), "timeout", "how long a request may run")
	flags.Var((*wholeSeconds)(&opt.IdleTime), "idle-time", "how long an instance stays that is not needed")
	flags.StringVar(&opt.Initializer, "initializer", "", "a `function` that each instance calls before its first request")
	flags.Var((*wholeSeconds)(&opt.InitTimeout), "initializer-timeout", "how long the initializer may run")
	flags.StringVar(&opt.PreStop, "pre-stop", "", "a `function` that each instance calls before it ends")
	flags.Var((*wholeSeconds)(&opt.PreStopTimeout), "pre-stop-timeout", "how long that function may run")
	flags.BoolVar(&opt.Public, "public", false, "callers need no token; publish values.frontend.public_port for them, and no other port")
	flags.StringArrayVar(&opt.Hosts, "host", nil, "a web application is at / of the public port under this `name`, or with '*' under every name; may be repeated")
	flags.BoolVar(&opt.Idempotent, "idempotent", false, "a request may run again when its instance died")
	flags.BoolVar(&opt.Sessions, "sessions", false, "sessions have histories, and their requests take turns")
	flags.BoolVar(&opt.Contexts, "session-contexts", false, "no instance serves two session contexts")
	return a.formatFlag(a.targetFlags(c, &t))
}
