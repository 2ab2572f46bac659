// Package attach connects the standard streams and the terminal of this process to a command in the cluster.
package attach

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"time"

	"golang.org/x/sys/unix"

	"yr/gateway/httpapi"
)

// Command is a command that runs in the cluster.
type Command interface {
	// ReadOutput returns nothing if the command has been silent for a second.
	ReadOutput(context.Context) (httpapi.CommandOutput, error)
	// SendInput returns the number of bytes that the command has accepted.
	SendInput(context.Context, httpapi.CommandInput) (int, error)
}

// Options describe a command and its streams.
type Options struct {
	Argv     []string
	In       io.Reader // nil: no input
	Out, Err io.Writer
	Terminal bool // allocate a terminal of the same size as this process's terminal
}

// exitInterrupted is the exit status after Ctrl-C.
const exitInterrupted = 130

// HasTerminal reports whether standard input and output are terminals.
func HasTerminal() bool {
	_, in := unix.IoctlGetTermios(unix.Stdin, GetTermios)
	_, out := unix.IoctlGetTermios(unix.Stdout, GetTermios)
	return in == nil && out == nil
}

// Request returns the request that starts the command.
func (opt Options) Request() httpapi.SandboxCommand {
	want := httpapi.SandboxCommand{Argv: opt.Argv}
	if opt.Terminal {
		want.Terminal, want.TerminalSize = cmp.Or(os.Getenv("TERM"), "xterm"), terminalSize()
	}
	return want
}

// Attach forwards the streams of a started command, and returns its exit status. An interrupt kills the command.
func (opt Options) Attach(ctx context.Context, c Command) (status int, err error) {
	if opt.Terminal && opt.In != nil {
		defer rawTerminal()()
	}
	lostInput := make(chan error, 1)
	go func() { // a read of standard input cannot be canceled, so this goroutine ends with the process
		if err := opt.feed(ctx, c); err != nil {
			lostInput <- err
		}
	}()
	resized := make(chan os.Signal, 1)
	signal.Notify(resized, unix.SIGWINCH)
	signal.Ignore(unix.SIGPIPE) // so that the command is killed when our reader leaves
	defer signal.Stop(resized)
	for err == nil {
		var out httpapi.CommandOutput
		if out, err = readOutput(ctx, c, lostInput); err != nil {
			break
		}
		_, errOut := opt.Out.Write(out.Stdout)
		_, errErr := opt.Err.Write(out.Stderr)
		if err = errors.Join(errOut, errErr); err == nil && out.ExitCode != nil {
			return *out.ExitCode, nil
		}
		select {
		case <-resized:
			_, _ = c.SendInput(ctx, httpapi.CommandInput{TerminalSize: terminalSize()})
		default:
		}
	}
	_, _ = c.SendInput(context.WithoutCancel(ctx), httpapi.CommandInput{Kill: true})
	if errors.Is(ctx.Err(), context.Canceled) || errors.Is(err, unix.EPIPE) {
		return exitInterrupted, nil
	}
	return 0, err
}

// readOutput fails if input was lost and the command is silent, because the command may wait for that input forever.
// Lost input alone is no failure: the command may have ended.
func readOutput(ctx context.Context, c Command, lostInput <-chan error) (httpapi.CommandOutput, error) {
	wasLost, begun := len(lostInput) > 0, time.Now()
	out, err := c.ReadOutput(ctx)
	isEmpty := err == nil && out.ExitCode == nil && len(out.Stdout)+len(out.Stderr) == 0
	wasBuffered := time.Since(begun) < time.Second/2
	if wasLost && isEmpty && !wasBuffered {
		return out, fmt.Errorf("the command is killed, because its input could not be sent: %w", <-lostInput)
	}
	return out, err
}

// feed forwards the input.
func (opt Options) feed(ctx context.Context, c Command) (err error) {
	buffer := make([]byte, 64<<10)
	for more := opt.In != nil; more; {
		n, end := opt.In.Read(buffer)
		for rest := buffer[:n]; len(rest) > 0; {
			taken, err := c.SendInput(ctx, httpapi.CommandInput{Data: rest})
			if err != nil {
				return err
			}
			rest = rest[taken:]
		}
		more = end == nil
	}
	if opt.In != nil || !opt.Terminal {
		_, err = c.SendInput(ctx, httpapi.CommandInput{Close: true})
	}
	return err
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
	was, err := unix.IoctlGetTermios(unix.Stdin, GetTermios)
	if err != nil {
		return func() {}
	}
	raw := *was
	raw.Iflag &^= unix.BRKINT | unix.ICRNL | unix.INLCR | unix.IGNCR | unix.ISTRIP | unix.IXON
	raw.Oflag &^= unix.OPOST
	raw.Lflag &^= unix.ECHO | unix.ICANON | unix.ISIG | unix.IEXTEN
	raw.Cc[unix.VMIN], raw.Cc[unix.VTIME] = 1, 0
	_ = unix.IoctlSetTermios(unix.Stdin, SetTermios, &raw)
	return func() { _ = unix.IoctlSetTermios(unix.Stdin, SetTermios, was) }
}
