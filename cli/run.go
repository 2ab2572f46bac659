package cli

// yr apps run.

import (
	"context"
	"os"

	"yr/cli/attach"
	"yr/gateway/client/apps"
)

const defaultShell = "command -v bash >/dev/null && exec bash; exec sh"

// Run runs a command in the current release, and returns its exit status. A single argument is a line for the shell,
// and no argument starts a shell.
func (a Application) Run(ctx context.Context, argv []string, noTerminal bool) (int, error) {
	if len(argv) == 0 {
		argv = []string{defaultShell}
	}
	if len(argv) == 1 {
		argv = []string{"/bin/sh", "-c", argv[0]}
	}
	opt := attach.Options{Argv: argv, In: os.Stdin, Out: a.Out.Out, Err: a.Out.Err}
	opt.Terminal = !noTerminal && attach.HasTerminal()
	command, err := apps.Of(a.Client).Run(ctx, a.ID, opt.Request())
	if err != nil {
		return 0, err
	}
	defer command.Close()
	return opt.Attach(ctx, command)
}
