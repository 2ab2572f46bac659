package pool

import (
	"context"
	"errors"
	"strings"
	"time"

	"yr/pkg/retry"
	core "yr/pkg/yr"
	"yr/sdk/go/yr"
)

// trialTimeout bounds the wait for a node that can start a trial worker.
const trialTimeout = time.Minute

// newNodeTimeout replaces it while a pool starts the only node that can.
const newNodeTimeout = 10 * time.Minute

// TrialTimeout returns how long a trial may wait for room after this failure.
func TrialTimeout(usual time.Duration, failure error) time.Duration {
	if reason := failure.Error(); strings.Contains(reason, core.NeedsNewNode) && strings.Contains(reason, core.NodeStarting) {
		return newNodeTimeout
	}
	return usual
}

// StartTrial starts a worker that only checks that code loads. The caller must stop it. Code can be deployed while no
// node has room for it, so in that case the worker runs on this node, and reserves as little as possible.
func (ws *Workers) StartTrial(ctx context.Context, s Spec) (*Worker, error) {
	s.Options.CPU, s.Options.Memory = MinCPU, max(s.Options.Memory, MinMemory)
	for begun := time.Now(); ; {
		start := ctx
		if s.Overcommit == "" || s.Options.Memory > MinMemory { // only the last resort is worth a new node
			start = withoutDemand(ctx)
		}
		w, err := ws.StartPickled(start, s)
		noRoom := errors.Is(err, core.ResourceNotEnough) || errors.Is(err, core.ResourceConfigError)
		switch {
		case !noRoom, errors.Is(err, ErrWrongPython), time.Since(begun) > TrialTimeout(trialTimeout, err):
			return w, AsLoadError(err)
		case s.Overcommit == "":
			s.Overcommit, s.Options.CustomResources = ws.opt.Member.Node, nil
		case s.Options.Memory > MinMemory:
			s.Options.Memory = MinMemory
		case errors.Is(err, core.ResourceConfigError), !retry.Sleep(ctx, time.Second/5):
			return nil, err
		}
	}
}

// AsLoadError gives an exception of a starting worker the code UserCodeLoad. It returns other errors unchanged.
func AsLoadError(err error) error {
	if raised, ok := errors.AsType[*yr.Exception](err); ok {
		return core.E("load the code", core.UserCodeLoad, "%s: %s\n\n%s", raised.Class, raised.Message, raised.Traceback)
	}
	return err
}
