package cli

// Questions to the person at the terminal.

import (
	"bufio"
	"context"
	"io"
	"os"
	"strings"

	"golang.org/x/sys/unix"

	"yr/cli/attach"
	"yr/pkg/yr"
	"yr/workloads/appspec"
)

// askYesNo returns false without asking if standard input is not a terminal.
func askYesNo(ctx context.Context, question string, out *Output) bool {
	if _, err := unix.IoctlGetTermios(unix.Stdin, attach.GetTermios); err != nil {
		return false
	}
	out.Notef("%s [y/N] ", question)
	answer := strings.ToLower(strings.TrimSpace(readStdin(ctx, true)))
	return answer == "y" || answer == "yes"
}

// askSecret reads a line from a terminal without showing it, or else all of standard input without its last line end.
func askSecret(ctx context.Context, name string, out *Output) (string, error) {
	settings, err := unix.IoctlGetTermios(unix.Stdin, attach.GetTermios)
	isTerminal := err == nil
	if isTerminal {
		hidden := *settings
		hidden.Lflag = hidden.Lflag&^unix.ECHO | unix.ECHONL
		if err := unix.IoctlSetTermios(unix.Stdin, attach.SetTermios, &hidden); err != nil {
			return "", yr.Wrap("hide the input", yr.ParamInvalid, err)
		}
		defer func() { _ = unix.IoctlSetTermios(unix.Stdin, attach.SetTermios, settings) }()
		out.Notef("%s: ", name)
	}
	value := strings.TrimSuffix(strings.TrimSuffix(readStdin(ctx, isTerminal), "\n"), "\r")
	if value == "" {
		return "", yr.E("set secrets", yr.ParamInvalid, "a name has no value; write NAME=VALUE, or pass one secret on standard input")
	}
	return value, nil
}

// readStdin returns "" after an error, or if ctx ends first. The command must then exit, because a read cannot be canceled.
func readStdin(ctx context.Context, oneLine bool) string {
	read := make(chan []byte, 1)
	go func() {
		in := bufio.NewReader(io.LimitReader(os.Stdin, appspec.MaxSecretBytes+4)) // enough to be refused
		var text []byte
		var err error
		if oneLine {
			text, err = in.ReadBytes('\n')
		} else {
			text, err = io.ReadAll(in)
		}
		if err != nil {
			text = nil
		}
		read <- text
	}()
	select {
	case text := <-read:
		return string(text)
	case <-ctx.Done():
		return ""
	}
}
