package provider

// The provider that runs a program of the user's, and the running of programs, which the Slurm provider shares.

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"yr/pkg/config"
	"yr/pkg/credential"
	"yr/pkg/yr"
)

const (
	maxOutput    = 16 << 20 // of a list
	maxErrorText = 500      // the end of a program's standard error that is shown
)

// masterVariables describe the master, and must not reach a new node or its provider.
var masterVariables = []string{"YR_TOKEN", "YR_NODE_ID", "YR_IP_ADDRESS"}

type command struct{ pool *config.Pool }

func (c command) Start(ctx context.Context, name yr.Node, credential string) error {
	_, err := c.run(ctx, credential+"\n", "start", string(name))
	return err
}

func (c command) Stop(ctx context.Context, name yr.Node) error {
	_, err := c.run(ctx, "", "stop", string(name))
	return err
}

func (c command) List(ctx context.Context) (map[yr.Node]Machine, error) {
	output, err := c.run(ctx, "", "list")
	return parseList(output), err
}

func (c command) run(ctx context.Context, input string, args ...string) (string, error) {
	return run(ctx, append(environment(), "YR_POOL="+c.pool.Name), input, slices.Concat(c.pool.Command, args)...)
}

// parseList reads lines that have a name and, optionally, a status.
func parseList(output string) map[yr.Node]Machine {
	machines := map[yr.Node]Machine{}
	for line := range strings.Lines(output) {
		if words := strings.Fields(line); len(words) > 0 {
			machines[yr.Node(words[0])] = Machine{Status: brief(strings.Join(words[1:], " "))}
		}
	}
	return machines
}

func environment() []string {
	return slices.DeleteFunc(os.Environ(), func(pair string) bool {
		name, _, _ := strings.Cut(pair, "=")
		return slices.Contains(masterVariables, name)
	})
}

// run returns a program's standard output. When ctx ends, it kills the program's process group. The output goes to
// files, because a process that the program leaves in the background would keep a pipe open.
func run(ctx context.Context, env []string, input string, argv ...string) (string, error) {
	var files [2]*os.File
	for i := range files {
		fd, err := unix.MemfdCreate("provider-output", unix.MFD_CLOEXEC)
		if err != nil {
			return "", fmt.Errorf("create a file for the output of %s: %w", argv[0], err)
		}
		files[i] = os.NewFile(uintptr(fd), "output")
		defer files[i].Close()
	}
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = env, strings.NewReader(input), files[0], files[1]
	cmd.SysProcAttr, cmd.WaitDelay = &syscall.SysProcAttr{Setpgid: true}, 10*time.Second
	cmd.Cancel = func() error { return unix.Kill(-cmd.Process.Pid, unix.SIGKILL) }
	if err := cmd.Run(); err != nil {
		if text, _ := readOutput(files[1]); text != "" {
			return "", fmt.Errorf("%s: %w: %s", argv[0], err, brief(text))
		}
		return "", fmt.Errorf("%s: %w", argv[0], err)
	}
	return readOutput(files[0])
}

func readOutput(f *os.File) (string, error) {
	text, err := io.ReadAll(io.NewSectionReader(f, 0, maxOutput+1))
	if len(text) > maxOutput {
		return "", fmt.Errorf("the output has more than %d MiB", maxOutput>>20)
	}
	return string(text), err
}

// brief returns the end of a text as one line. It leaves out credentials, which a script prints under `set -x`.
func brief(text string) string {
	text = strings.Join(strings.Fields(credential.Redact(text)), " ")
	return strings.ToValidUTF8(text[max(0, len(text)-maxErrorText):], "")
}
