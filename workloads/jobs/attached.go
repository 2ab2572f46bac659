package jobs

// A driver can also run a command for a client that waits. Such a command has input and perhaps a terminal, has no
// record, and ends with its client. No call is retried, because that could repeat input or skip output.

import (
	"context"
	"errors"
	"strings"

	core "yr/pkg/yr"
	"yr/sdk/go/yr"
	"yr/workloads/pool"
)

const (
	// MaxCommandBytes limits the arguments of an attached command. A driver in a container takes 64 KiB in a call.
	MaxCommandBytes = 48 << 10
	maxInputBytes   = 32 << 10 // of one call, for the same reason
	attachedCalls   = 4        // at once: output, input, and changes of the terminal's size
)

// Command is an attached command.
type Command struct {
	Argv          []string
	Terminal      string // the value of TERM; empty means pipes
	Rows, Columns uint16
}

// Output is what a command has printed since the previous Output.
type Output struct {
	Stdout   []byte `yr:"stdout"`
	Stderr   []byte `yr:"stderr"`
	ExitCode *int   `yr:"exit_code"` // set with the last output
}

// Input is data for a command, the end of that data, or a new size of its terminal.
type Input struct {
	Data          []byte
	Close         bool
	Rows, Columns uint16
}

// Receiver gets a command's output, and the ID of its driver for WriteInput. It is called when the command has started,
// and then at least once a second. An error kills the command.
type Receiver func(driver string, out Output) error

// RunAttached runs a command in the environment of spec, and returns its exit code. The end of ctx kills the command.
func RunAttached(ctx context.Context, workers *pool.Workers, spec pool.Spec, c Command, receive Receiver) (int, error) {
	const op = "run the command"
	if line := strings.Join(c.Argv, " "); len(line) > MaxCommandBytes || strings.ContainsRune(line, 0) {
		return 0, core.E(op, core.ParamInvalid,
			"it has a NUL byte or more than %d KiB; put it into a script", MaxCommandBytes>>10)
	}
	spec.Language, spec.Module, spec.Class = yr.Python, driverModule, driverClass
	spec.Args = []any{"", "", map[string]any{}}
	spec.Options.Concurrency, spec.Options.Unordered = attachedCalls, true
	driver, err := workers.StartTrial(ctx, spec) // a full cluster must not prevent a migration or a repair
	if err != nil {
		return 0, err
	}
	defer driver.Stop(context.WithoutCancel(ctx))
	_, err = callOnce[any](ctx, driver.Instance, "attach", c.Argv, c.Terminal, c.Rows, c.Columns)
	var out Output
	for err == nil {
		if err := receive(driver.ID(), out); err != nil {
			return 0, err
		}
		if out.ExitCode != nil {
			return *out.ExitCode, nil
		}
		out, err = callOnce[Output](ctx, driver.Instance, "read_output")
	}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return 0, core.E(op, core.DeadlineExceeded, "it has not ended in time, and was killed")
	}
	return 0, core.E(op, core.WorkerLost, "it was interrupted on node %s: %s; check what it has done, and run it again",
		driver.Record.Node, core.Reason(err))
}

// WriteInput sends input to an attached command from any node. It returns the number of bytes that were accepted.
// The caller must have checked that the driver is its tenant's.
func WriteInput(ctx context.Context, client *yr.Client, driver string, in Input) (int, error) {
	instance, err := client.InstanceWithID(yr.Python, driver)
	if err != nil {
		return 0, err
	}
	if len(in.Data) > maxInputBytes {
		in.Data, in.Close = in.Data[:maxInputBytes], false
	}
	n, err := callOnce[int](ctx, instance, "write_input", in.Data, in.Close, in.Rows, in.Columns)
	return min(max(n, 0), len(in.Data)), err
}

func callOnce[T any](ctx context.Context, driver *yr.Instance, method string, args ...any) (T, error) {
	ref := driver.Call(ctx, method, args...)
	defer ref.Release()
	return yr.Get[T](ctx, ref)
}
