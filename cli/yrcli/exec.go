package yrcli

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"os/signal"

	"golang.org/x/sys/unix"

	"yr/gateway/client"
	"yr/gateway/httpapi"
)

// ExecOptions say what runs in which sandbox.
type ExecOptions struct {
	Sandbox  string
	Argv     []string
	In       io.Reader // nil: no input
	Out, Err io.Writer
	Terminal bool // allocate a terminal of the same size as this process's terminal
}

// exitInterrupted is the exit status after Ctrl-C.
const exitInterrupted = 130

// Exec runs a command, shows its output as it comes, and returns its exit status. An interrupt kills the command.
func (u User) Exec(ctx context.Context, opt ExecOptions) (status int, err error) {
	want := httpapi.SandboxCommand{Argv: opt.Argv}
	if opt.Terminal {
		want.Terminal, want.TerminalSize = cmp.Or(os.Getenv("TERM"), "xterm"), terminalSize()
	}
	c := command{at: u.At.Sandboxes(u.Tenant)}
	if c.name, err = c.at.Start(ctx, opt.Sandbox, want); err != nil {
		return 0, err
	}
	if opt.Terminal && opt.In != nil {
		defer rawTerminal()()
	}
	go c.feed(ctx, opt) // a read of standard input cannot be canceled, so this goroutine ends with the process
	resized := make(chan os.Signal, 1)
	signal.Notify(resized, unix.SIGWINCH)
	signal.Ignore(unix.SIGPIPE) // so that the command is killed when our reader leaves
	defer signal.Stop(resized)
	for err == nil {
		var out httpapi.CommandOutput
		if out, err = c.at.ReadOutput(ctx, c.name); err != nil {
			break
		}
		_, errOut := opt.Out.Write(out.Stdout)
		_, errErr := opt.Err.Write(out.Stderr)
		if err = errors.Join(errOut, errErr); err == nil && out.ExitCode != nil {
			return *out.ExitCode, nil
		}
		select {
		case <-resized:
			_, _ = c.at.SendInput(ctx, c.name, httpapi.CommandInput{TerminalSize: terminalSize()})
		default:
		}
	}
	_, _ = c.at.SendInput(context.WithoutCancel(ctx), c.name, httpapi.CommandInput{Kill: true})
	if errors.Is(ctx.Err(), context.Canceled) || errors.Is(err, unix.EPIPE) {
		return exitInterrupted, nil
	}
	return 0, err
}

type command struct {
	at   client.Sandboxes
	name httpapi.CommandRef
}

// feed forwards the input. It ignores errors: either the command has ended, or reading its output fails too.
func (c command) feed(ctx context.Context, opt ExecOptions) {
	buffer := make([]byte, 64<<10)
	for more := opt.In != nil; more; {
		n, end := opt.In.Read(buffer)
		for rest := buffer[:n]; len(rest) > 0; {
			taken, err := c.at.SendInput(ctx, c.name, httpapi.CommandInput{Data: rest})
			if err != nil {
				return
			}
			rest = rest[taken:]
		}
		more = end == nil
	}
	if opt.In != nil || !opt.Terminal {
		_, _ = c.at.SendInput(ctx, c.name, httpapi.CommandInput{Close: true})
	}
}

func terminalSize() httpapi.TerminalSize {
	size, err := unix.IoctlGetWinsize(unix.Stdout, unix.TIOCGWINSZ)
	if err != nil {
		return httpapi.TerminalSize{Rows: 24, Columns: 80}
	}
	return httpapi.TerminalSize{Rows: size.Row, Columns: size.Col}
}

// rawTerminal passes every key, including Ctrl-C, to the command's terminal.
func rawTerminal() (restore func()) {
	was, err := unix.IoctlGetTermios(unix.Stdin, unix.TCGETS)
	if err != nil {
		return func() {}
	}
	raw := *was
	raw.Iflag &^= unix.BRKINT | unix.ICRNL | unix.INLCR | unix.IGNCR | unix.ISTRIP | unix.IXON
	raw.Oflag &^= unix.OPOST
	raw.Lflag &^= unix.ECHO | unix.ICANON | unix.ISIG | unix.IEXTEN
	raw.Cc[unix.VMIN], raw.Cc[unix.VTIME] = 1, 0
	_ = unix.IoctlSetTermios(unix.Stdin, unix.TCSETS, &raw)
	return func() { _ = unix.IoctlSetTermios(unix.Stdin, unix.TCSETS, was) }
}
