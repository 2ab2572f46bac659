package daemon

// A starting node waits for the masters, and tells the start command what it waits for.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"yr/pkg/peer"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

const (
	retryPause = 100 * time.Millisecond // at first; it grows to a second

	firstNotice = 5 * time.Second
	noticeEvery = time.Minute // less than the start command waits for a line
)

// waitFor sets what the next notice says.
func (d *Daemon) waitFor(format string, args ...any) {
	d.waitingFor.Store(new(func() string { return fmt.Sprintf(format, args...) }))
}

// sendNotices reports what the start waits for, until stop is called.
func (d *Daemon) sendNotices() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for retry.Sleep(ctx, firstNotice); ctx.Err() == nil; retry.Sleep(ctx, noticeEvery) {
			if describe := d.waitingFor.Load(); describe != nil {
				what := (*describe)()
				logf("waiting for %s", what)
				d.notify(fmt.Sprintf("Waiting up to %v for %s", d.plan.Settings.StartTimeout, what))
			}
		}
	}()
	return func() {
		cancel()
		<-ended
	}
}

// mayPass reports whether an error may come from a master that has not started yet, or from a missing majority.
func mayPass(err error) bool {
	return yr.CodeOf(err) == yr.Communication || yr.CodeOf(err) == yr.RateLimited || errors.Is(err, peer.ErrProtocol)
}

// retry repeats a step of the start that needs other masters, until the start timeout.
func (d *Daemon) retry(ctx context.Context, what string, step func(context.Context) error) error {
	until := time.Now().Add(d.plan.Settings.StartTimeout)
	for wait := retryPause; ; wait = min(wait*5/4, time.Second) {
		err := step(ctx)
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		case !mayPass(err):
			return err
		case time.Now().After(until):
			return yr.Wrap(fmt.Sprintf("gave up after %v of waiting for %s", d.plan.Settings.StartTimeout, what), yr.InitConnection, err)
		}
		d.waitFor("%s: %v", what, err)
		retry.Sleep(ctx, wait)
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
