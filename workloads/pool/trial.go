package pool

import (
	"context"
	"errors"
	"fmt"
	"time"

	"yr/pkg/retry"
	core "yr/pkg/yr"
	"yr/sdk/go/yr"
)

// trialTimeout bounds the wait for a node that can start a trial worker.
const trialTimeout = time.Minute

// requestDelay is the longest time from a shortage until the leader has requested a machine for it.
const requestDelay = 10 * time.Second

// ErrNoMachine is in the chain of the error of a start whose machine has not come.
var ErrNoMachine = errors.New("its pool has not provided the machine; `yr pools` says why")

// AwaitRoom repeats the start of one worker outside a pool while that finds no room. It gives up after timeout, but not
// while a machine is starting that could hold the worker.
func AwaitRoom(ctx context.Context, timeout time.Duration, start func(context.Context) error) error {
	var machine core.MachineWait
	own := &attempt{shortage: &shortage{}}
	own.shortage.lacking.Store(1)
	defer own.shortage.lacking.Store(0)
	ctx = context.WithValue(ctx, attemptKey{}, own)
	for begun := time.Now(); ; {
		err := start(ctx)
		if !errors.Is(err, core.ResourceNotEnough) {
			return err
		}
		growth := core.GrowthOf(err)
		machine.Observe(growth)
		if growth.Allowed {
			timeout = max(timeout, requestDelay)
		}
		if (time.Since(begun) < timeout || machine.Starting()) && retry.Sleep(ctx, checkInterval) {
			continue
		}
		if machine.Began() || growth.Allowed {
			return fmt.Errorf("%w: %w", ErrNoMachine, err)
		}
		return err
	}
}

// StartTrial starts a worker that only checks that code loads. The caller must stop it. Code can be deployed while no
// node has room for it, so in that case the worker runs on this node, and reserves as little as possible.
func (ws *Workers) StartTrial(ctx context.Context, s Spec) (w *Worker, err error) {
	s.Options.CPU, s.Options.Memory = MinCPU, max(s.Options.Memory, MinMemory)
	for s.Overcommit == "" || s.Options.Memory > MinMemory {
		w, err = ws.StartPickled(withoutDemand(ctx), s) // only the last resort is worth a new node
		noRoom := errors.Is(err, core.ResourceNotEnough) || errors.Is(err, core.ResourceConfigError)
		switch {
		case !noRoom, errors.Is(err, ErrWrongPython):
			return w, AsLoadError(err)
		case s.Overcommit == "":
			s.Overcommit, s.Options.CustomResources = ws.opt.Member.Node, nil
		default:
			s.Options.Memory = MinMemory
		}
	}
	err = AwaitRoom(ctx, trialTimeout, func(ctx context.Context) error {
		w, err = ws.StartPickled(ctx, s)
		return err
	})
	return w, AsLoadError(err)
}

// AsLoadError gives an exception of a starting worker the code UserCodeLoad. It returns other errors unchanged.
func AsLoadError(err error) error {
	if raised, ok := errors.AsType[*yr.Exception](err); ok {
		return core.E("load the code", core.UserCodeLoad, "%s: %s\n\n%s", raised.Class, raised.Message, raised.Traceback)
	}
	return err
}
