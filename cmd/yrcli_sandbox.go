package cmd

import (
	"context"

	"github.com/spf13/cobra"

	"yr/cli/yrcli"
	"yr/gateway/httpapi"
)

// The commands of yrcli for sandboxes.

func (y *yrcliApp) sandbox() *cobra.Command {
	c := &cobra.Command{Use: "sandbox", Short: "Make, show and end sandboxes: a directory on some node, and commands that run there"}
	onlyCommands(c)
	list := &cobra.Command{Use: "list", Short: "List sandboxes"}
	namespace := list.Flags().String("namespace", "", "only those of this `namespace`")
	const one = "a sandbox's ID or name"
	c.AddCommand(
		y.createSandbox(),
		y.connected(list, func(ctx context.Context, u yrcli.User) error { return u.ListSandboxes(ctx, *namespace) }),
		y.oneArgCommand("query ID", "Show a sandbox as JSON", one, yrcli.User.QuerySandbox),
		y.oneArgCommand("delete ID", "End a sandbox, and all that runs in it", one, yrcli.User.DeleteSandbox),
	)
	return c
}

func (y *yrcliApp) createSandbox() *cobra.Command {
	var w httpapi.SandboxSpec
	c := &cobra.Command{Use: "create", Short: "Make a sandbox that stays until it is deleted"}
	flags := c.Flags()
	flags.StringVar(&w.Name, "name", "", "its `name` (default: a new one)")
	flags.StringVar(&w.Namespace, "namespace", "default", "the `namespace` of that name")
	flags.StringVar(&w.Runtime, "runtime", "", "its Python, such as `python3.12` (default: the node's)")
	flags.StringArrayVar(&w.Ports, "port", nil, "a `[PROTOCOL:]PORT` that others reach at the node's address; may be repeated")
	flags.Int32Var(&w.CreateTimeout, "create-timeout-seconds", 60, "wait so many `seconds` for room")
	flags.StringVar(&w.Image, "image", "", "run it in a container of this `image`")
	flags.StringVar(&w.Image, "rootfs", "", "the same as --image, for an `image`")
	upstream := flags.String("upstream", "", "is refused: a tunnel to this `address` needs a gateway")
	flags.Int("proxy-port", 8766, "has no effect: the `port` of that tunnel")
	return y.connected(c, func(ctx context.Context, u yrcli.User) error {
		w.Tunnel.Enabled = *upstream != ""
		return u.CreateSandbox(ctx, w)
	})
}

func (y *yrcliApp) exec() *cobra.Command {
	var opt yrcli.ExecOptions
	c := &cobra.Command{
		Use: "exec [-i] [-t] SANDBOX COMMAND [ARG...]", Short: "Run a command in a sandbox, and end with its exit status", Args: cobra.ArbitraryArgs,
		Example: `  yrcli exec box 'ls | wc -l'
  yrcli exec -it box bash`,
	}
	c.Flags().SetInterspersed(false) // options after the sandbox belong to the command
	input := c.Flags().BoolP("stdin", "i", false, "pass standard input on")
	c.Flags().BoolVarP(&opt.Terminal, "tty", "t", false, "give it a terminal")
	return y.connected(c, func(ctx context.Context, u yrcli.User) error {
		args := c.Flags().Args()
		if len(args) > 1 && args[1] == "--" {
			args = append(args[:1:1], args[2:]...)
		}
		if len(args) < 2 {
			return usagef("yrcli exec wants a sandbox and a command, as in `yrcli exec box ls`")
		}
		opt.Sandbox, opt.Argv = args[0], []string{"/bin/sh", "-c", shellCommand(args[1:])}
		if opt.Out, opt.Err = u.Out.Out, u.Out.Err; *input {
			opt.In = c.InOrStdin()
		}
		return exitStatus(u.Exec(ctx, opt))
	})
}

func (y *yrcliApp) cp() *cobra.Command {
	c := &cobra.Command{
		Use: "cp SOURCE TARGET", Short: "Copy a file or a directory into a sandbox, or out of it", Args: cobra.ArbitraryArgs,
		Example: `  yrcli cp data box:data
  yrcli cp box:report.csv .`,
	}
	c.Flags().Bool("streaming", false, "has no effect: every copy is streamed")
	c.Flags().Bool("no-streaming", false, "has no effect either")
	return y.connected(c, func(ctx context.Context, u yrcli.User) error {
		if c.Flags().NArg() != 2 {
			return usagef("yrcli cp wants a source and a target, as in `yrcli cp data box:data`")
		}
		return u.Copy(ctx, c.Flags().Arg(0), c.Flags().Arg(1))
	})
}
