package pool

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	core "yr/pkg/yr"
	"yr/sdk/go/yr"
)

// ErrWrongPython means that a node lacks the Python version that stored code needs. Its code makes tasks wait instead of failing.
var ErrWrongPython = &core.Error{Code: core.ResourceConfigError, Op: "no interpreter fits"}

// StartPickled is like Start, for code that needs the minor Python version in s.Options.Runtime. It tries s.Python, then that version on
// the node's PATH, then the node's default. The worker checks its version before loading the code (yr/_base/python_version.py), because the
// interpreter at a path can change.
func (ws *Workers) StartPickled(ctx context.Context, s Spec) (*Worker, error) {
	runtime, env := s.Options.Runtime, map[string]string{}
	maps.Copy(env, s.Env)
	env["YR_CODE_RUNTIME"], s.Env = runtime, env
	first := s.Python
	var wrong error
	for _, s.Python = range slices.Compact([]string{first, runtime, ""}) {
		w, err := ws.Start(ctx, s)
		switch {
		case err == nil:
			return w, nil
		case isWrongPython(err) && s.Options.RuntimeEnv["image"] != nil: // every node would find the same Python
			raised, _ := errors.AsType[*yr.Exception](err)
			return nil, core.E("the image has another Python", core.UserCodeLoad, "%s; use an image with %s", raised.Message, runtime)
		case isWrongPython(err):
			wrong = err
		case wrong == nil, core.CodeOf(err) == core.ResourceNotEnough, ctx.Err() != nil:
			return nil, err
		}
	}
	return nil, fmt.Errorf("%w: the code was stored by %s, and neither %q nor the node has that version with cloudpickle; install it as %s on the node's PATH",
		ErrWrongPython, runtime, first, runtime)
}

func isWrongPython(err error) bool {
	raised, ok := errors.AsType[*yr.Exception](err)
	return ok && raised.Class == "WrongPython"
}
