package jobs

// Jobs on nodes that go away: the signal at the beginning of a drain, and further attempts.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	core "yr/pkg/yr"
	"yr/sdk/go/yr"
)

const (
	// MaxRetries bounds Submission.Retries.
	MaxRetries = 1000
	// attemptVariable tells the command which attempt it is, from 1.
	attemptVariable = "YR_JOB_ATTEMPT"
	// drainCheckInterval separates the questions whether a job's node is draining.
	drainCheckInterval = time.Second
)

var errNameTaken = errors.New("the name of the job's driver is not free yet")

var errDrained = core.E("its node was drained", core.InstanceEvicted, "its command got SIGTERM; `--retries` would start it again")

// attempts runs a job until its command has ended by itself, or until it has no retry left.
func (js *Jobs) attempts(ctx, active context.Context, item *workItem) (exitCode *int, cause error) {
	for {
		j, driver, err := js.start(ctx, active, *item)
		if err == nil {
			exitCode, err = js.follow(ctx, active, item, driver, js.drainCheck(&j, driver))
		}
		lostItsNode := err != nil && j.State == core.SubmissionRunning
		if !lostItsNode || j.Retried >= j.Retries || active.Err() != nil {
			return exitCode, err
		}
		if err := js.prepareRetry(ctx, item, j.Retried+1, err); err != nil {
			return nil, err
		}
	}
}

// drainCheck returns a function that interrupts the command if the job asks for that and its node is draining.
func (js *Jobs) drainCheck(j *job, driver *yr.Instance) func(context.Context) {
	var checkedAt time.Time
	return func(ctx context.Context) {
		if !j.StopOnDrain || time.Since(checkedAt) < drainCheckInterval {
			return
		}
		if js.opt.Workers.Draining(ctx, j.Node) {
			_, _ = callDriver[any](ctx, driver, "interrupt") // on failure, the next check repeats it
		}
		checkedAt = time.Now()
	}
}

// prepareRetry makes the job pending again. Its driver ends first, so that two attempts never run at once.
func (js *Jobs) prepareRetry(ctx context.Context, item *workItem, retried int, cause error) error {
	err := js.retryStep(ctx, func(ctx context.Context) error {
		if err := js.endDriver(ctx, *item); err != nil {
			return err
		}
		_, err := js.findDriver(ctx, *item)
		return cmp.Or(err, errNameTaken)
	})
	if !errors.Is(err, core.InstanceNotFound) {
		return err
	}
	why := "its node or its driver was lost"
	if errors.Is(cause, core.InstanceEvicted) {
		why = "its node was drained"
	}
	reason := fmt.Sprintf("%s, so attempt %d follows", why, retried+1)
	note := func(ctx context.Context) error { return js.appendLog(ctx, item, []byte("[yr: "+reason+"]\n"), 0) }
	if err := js.retryStep(ctx, note); err != nil {
		return err
	}
	return js.retryStep(ctx, func(ctx context.Context) error {
		_, err := js.update(ctx, *item, func(v *core.SubmissionView) {
			v.State, v.Reason, v.Retried = core.SubmissionPending, reason, retried
			v.Instance, v.Node, v.NodeIP, v.PID = "", "", "", 0
		})
		return err
	})
}

func (js *Jobs) endDriver(ctx context.Context, item workItem) error {
	driver, err := js.findDriver(ctx, item)
	if err != nil {
		return err
	}
	return driver.Terminate(ctx)
}
