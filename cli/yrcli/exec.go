package yrcli

import (
	"context"

	"yr/cli/attach"
	"yr/gateway/client"
	"yr/gateway/httpapi"
)

// ExecOptions say what runs in which sandbox.
type ExecOptions struct {
	Sandbox string
	attach.Options
}

// Exec runs a command, shows its output as it comes, and returns its exit status. An interrupt kills the command.
func (u User) Exec(ctx context.Context, opt ExecOptions) (status int, err error) {
	c := command{at: u.At.Sandboxes(u.Tenant)}
	if c.name, err = c.at.Start(ctx, opt.Sandbox, opt.Request()); err != nil {
		return 0, err
	}
	return opt.Attach(ctx, c)
}

type command struct {
	at   client.Sandboxes
	name httpapi.CommandRef
}

// ReadOutput implements attach.Command.
func (c command) ReadOutput(ctx context.Context) (httpapi.CommandOutput, error) {
	return c.at.ReadOutput(ctx, c.name)
}

// SendInput implements attach.Command.
func (c command) SendInput(ctx context.Context, in httpapi.CommandInput) (int, error) {
	return c.at.SendInput(ctx, c.name, in)
}
