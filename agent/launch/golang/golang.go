// Package golang makes Go workers. A worker is the executable of the Go program that has defined the functions, or the
// handler of a registered function.
package golang

import (
	"context"
	"os/exec"
	"path/filepath"

	"yr/agent/launch/language"
	"yr/agent/launch/program"
	"yr/pkg/yr"
)

// ProgramVariable has the path of the workers' executable. A Go driver that defines functions sets it for its job.
const ProgramVariable = "YR_GO_PROGRAM"

// workerVariable makes the SDK refuse to open a driver's session before the process has become a worker.
const workerVariable = "YR_GO_WORKER"

const op = "start Go worker"

// Go is a language.Contained. The embedded language starts handlers, which win over the variable.
type Go struct{ *program.Program }

// New returns the language "go".
func New() Go { return Go{program.New("go")} }

// Order implements language.Language.
func (g Go) Order(spec *language.Spec, o *language.Order) error {
	o.QuoteOutput = true // the runtime prints fatal errors, and the panics of other goroutines
	if spec.Handler != "" {
		return g.Program.Order(spec, o)
	}
	if err := setCommand(spec, o); err != nil {
		return err
	}
	if _, err := exec.LookPath(o.Command[0]); err != nil {
		return yr.E(op, yr.UserCodeLoad, "node %s cannot run the program (%v); put the executable there", spec.Node, err)
	}
	return nil
}

// OrderContained implements language.Contained.
func (g Go) OrderContained(ctx context.Context, c *language.Container, o *language.Order) ([]yr.Mount, error) {
	if c.Spec.Handler != "" {
		return g.Program.OrderContained(ctx, c, o)
	}
	return nil, setCommand(c.Spec, o)
}

func setCommand(spec *language.Spec, o *language.Order) error {
	path := spec.Replacements.Apply(spec.Env[ProgramVariable])[0]
	if !filepath.IsAbs(path) {
		return yr.E(op, yr.ParamInvalid, "the function does not say which program its workers are; call yr.Register and "+
			"yr.Main in a Go program, set %s to the absolute path of such a program, "+
			"or name a registered function with a handler (services.yaml)", ProgramVariable)
	}
	o.Command, o.Env[workerVariable] = []string{path}, "1"
	return nil
}
