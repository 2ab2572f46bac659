package daemon

// A starting node waits for the masters, and tells the start command what it waits for.

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"yr/pkg/peer"
	"yr/pkg/retry"
	"yr/pkg/session"
	"yr/pkg/yr"
)

const (
	firstProgressDelay = 5 * time.Second
	progressInterval   = time.Minute // shorter than the start command's timeout for a line
)

// startWait records what a starting node waits for.
type startWait struct {
	plan       *session.Plan
	notify     func(notice string)
	waitingFor atomic.Pointer[func() string]
	abort      atomic.Pointer[context.CancelCauseFunc] // nil after the start
}

// begin returns the context of a start, and a function that ends the start and returns its error.
func (w *startWait) begin(ctx context.Context) (context.Context, func(error) error) {
	ctx, abort := context.WithCancelCause(ctx)
	w.abort.Store(&abort)
	return ctx, func(err error) error {
		w.abort.Store(nil)
		if cause := context.Cause(ctx); err != nil && errors.Is(cause, peer.ErrRemoved) {
			return cause
		}
		return err
	}
}

// abortIfRemoved ends a start when a master refuses this node's revoked credential. The client of the records reports
// that as a missing leader, for which the start would wait until its timeout.
func (w *startWait) abortIfRemoved(dialErr error) {
	if abort := w.abort.Load(); abort != nil && errors.Is(dialErr, peer.ErrRemoved) {
		(*abort)(yr.Wrap("join", yr.Unauthorized, dialErr))
	}
}

// waitFor sets the text of the next progress message.
func (w *startWait) waitFor(format string, args ...any) {
	w.waitingFor.Store(new(func() string { return fmt.Sprintf(format, args...) }))
}

// reportProgress reports what the start waits for, until stop is called.
func (w *startWait) reportProgress() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for retry.Sleep(ctx, firstProgressDelay); ctx.Err() == nil; retry.Sleep(ctx, progressInterval) {
			if describe := w.waitingFor.Load(); describe != nil {
				what := (*describe)()
				logf("waiting for %s", what)
				w.notify(fmt.Sprintf("Waiting up to %v for %s", w.plan.Settings.StartTimeout, what))
			}
		}
	}()
	return func() {
		cancel()
		<-ended
	}
}

// isTransient reports whether an error may come from a master that has not started yet, or from a missing majority.
func isTransient(err error) bool {
	return yr.CodeOf(err) == yr.Communication || yr.CodeOf(err) == yr.RateLimited || errors.Is(err, peer.ErrProtocol)
}

// retry repeats a step of the start that needs other masters, until the start timeout.
func (w *startWait) retry(ctx context.Context, what string, step func(context.Context) error) error {
	until := time.Now().Add(w.plan.Settings.StartTimeout)
	backoff := retry.Backoff{Min: 100 * time.Millisecond, Max: 500 * time.Millisecond}
	for {
		err := step(ctx)
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		case !isTransient(err):
			return err
		case time.Now().After(until):
			return yr.Wrap(fmt.Sprintf("gave up after %v of waiting for %s", w.plan.Settings.StartTimeout, what), yr.InitConnection, err)
		}
		w.waitFor("%s: %v", what, err)
		backoff.Sleep(ctx)
	}
}

// unlessFailed runs a step of the start, and ends it with the cause if a part of the daemon fails meanwhile.
func (d *Daemon) unlessFailed(ctx context.Context, step func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	d.running.Go(func() {
		select {
		case <-d.failed:
			cancel()
		case <-ctx.Done():
		}
	})
	err := step(ctx)
	select {
	case <-d.failed:
		return d.failure
	default:
		return err
	}
}
