package jobs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"yr/pkg/durable"
	"yr/pkg/retry"
	core "yr/pkg/yr"
	"yr/sdk/go/yr"
)

// The owner's side of a job. A daemon may crash between any two steps, and the next owner continues. A job is recorded as RUNNING before
// its command starts, and no driver is created for it in that state.

// renewInterval is how often the lease of an unfinished job is renewed.
const renewInterval = time.Hour

var errStopped = core.E("job", core.ScheduleCancelled, "it has ended, or is to stop")

// own manages a job for one ownership term.
func (js *Jobs) own(term context.Context, r durable.Record, fence durable.Condition) {
	item := workItem{key: r.Key, fence: []durable.Condition{fence}}
	if json.Unmarshal(r.Value, &item) != nil {
		return
	}
	js.owned.Add(1)
	defer js.owned.Add(-1)
	item.Owned = true
	_ = js.retryStep(term, func(ctx context.Context) error {
		j, err := js.readItem(ctx, item)
		if err == nil && j.Home != js.opt.Node {
			_, err = js.update(ctx, item, func(v *core.SubmissionView) { v.Home = js.opt.Node })
		}
		return err
	})
	js.run(term, item)
}

// upgradeWorkItems lets masters claim the work items that an older release left on this node.
func (js *Jobs) upgradeWorkItems(ctx context.Context) error {
	own := workItemsOf(js.opt.Node)
	return js.scan(ctx, own, own, func(r durable.Record) (err error) {
		if item := (workItem{}); json.Unmarshal(r.Value, &item) == nil && !item.Owned {
			item.Owned = true
			_, err = js.opt.Records.Apply(ctx, durable.Txn{If: []durable.Condition{{Key: r.Key, Revision: r.Revision}}, Do: []durable.Write{{Key: r.Key, Value: encode(item)}}})
		}
		return err
	})
}

// mayClaim reports whether an unclaimed work item is free. An item of an older release belongs to its node while that node lives.
func (js *Jobs) mayClaim(ctx context.Context, r durable.Record) bool {
	if item := (workItem{}); json.Unmarshal(r.Value, &item) != nil || item.Owned {
		return item.Owned
	}
	nodes, err := js.opt.Nodes(ctx)
	return err == nil && !slices.ContainsFunc(nodes, func(n core.NodeView) bool {
		return !n.Down() && strings.HasPrefix(r.Key, workItemsOf(n.ID))
	})
}

func (js *Jobs) run(ctx context.Context, item workItem) {
	active, deactivate := context.WithCancel(ctx)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer deactivate()
	watching.Go(func() {
		for js.waitWhileActive(active, item) && retry.Sleep(active, pollInterval) {
			continue
		}
		deactivate()
	})
	exitCode, cause := js.attempts(ctx, active, &item)
	for _, step := range []func(context.Context) error{
		func(ctx context.Context) error {
			_, err := js.update(ctx, item, func(v *core.SubmissionView) { finish(v, exitCode, cause) })
			return err
		},
		func(ctx context.Context) error { return js.endDriver(ctx, item) },
		func(ctx context.Context) error { return durable.Delete(ctx, js.opt.Records, item.key) },
	} {
		if ctx.Err() == nil {
			_ = js.retryStep(ctx, step)
		}
	}
}

// waitWhileActive returns false if the job is stopping, ended or deleted. Otherwise it renews the job's lease, and returns true when the
// job should be checked again.
func (js *Jobs) waitWhileActive(ctx context.Context, item workItem) bool {
	ctx, cancel := context.WithTimeout(ctx, renewInterval)
	defer cancel()
	key := stateKey(item.Tenant, item.ID)
	page, err := js.opt.Records.Range(ctx, key, key+"\x00", 1)
	if err != nil {
		return true
	}
	if len(page.Records) == 0 {
		return false
	}
	if j, err := decode(page.Records[0]); err == nil && (j.lease != item.Lease || j.Stopping || j.State.Ended()) {
		return false
	}
	_ = js.opt.Records.Renew(ctx, item.Lease) // hundreds of renewals can fail before the lease expires
	if changes, err := js.opt.Records.Watch(ctx, key, page.Revision); err == nil {
		for c := range changes {
			if len(c.Events) > 0 {
				break
			}
		}
	}
	return true
}

// start finds or creates a job's driver, and records the job as RUNNING.
func (js *Jobs) start(ctx, active context.Context, item workItem) (j job, driver *yr.Instance, err error) {
	if err := js.retryStep(ctx, func(ctx context.Context) (err error) { j, err = js.readItem(ctx, item); return err }); err != nil {
		return j, nil, err
	}
	find := func(ctx context.Context) (err error) { driver, err = js.findDriver(ctx, item); return err }
	if j.State == core.SubmissionRunning {
		if err = js.retryStep(ctx, find); errors.Is(err, core.InstanceNotFound) {
			err = core.E("node "+string(j.Node), core.InstanceExited, "it is lost or was started anew, and the job's driver has not survived; submit the job again")
		}
		return j, driver, err
	}
	if j.State.Ended() || j.Stopping {
		return j, nil, errStopped
	}
	if err = js.retryStep(active, find); errors.Is(err, core.InstanceNotFound) { // otherwise a previous owner created it
		driver, err = js.createDriver(active, j, item)
	}
	if err != nil {
		return j, nil, err
	}
	at, err := callDriver[driverLocation](ctx, driver, "place")
	if err != nil {
		return j, nil, err
	}
	err = js.retryStep(ctx, func(ctx context.Context) (err error) {
		j, err = js.update(ctx, item, func(v *core.SubmissionView) {
			v.State, v.Reason, v.Started = core.SubmissionRunning, "", time.Now().UTC()
			v.Instance, v.Node, v.NodeIP, v.PID = driver.ID(), core.Node(at.Node), at.IP, at.PID
		})
		return err
	})
	if err == nil && (j.State.Ended() || j.Stopping) {
		err = errStopped
	}
	return j, driver, err
}

// follow starts the command if necessary, and copies its output to the log until it exits.
func (js *Jobs) follow(
	ctx, active context.Context, item *workItem, driver *yr.Instance, checkDrain func(context.Context),
) (exitCode *int, err error) {
	for exitCode == nil {
		n, err := callDriver[driverUpdate](ctx, driver, "follow", item.Read, active.Err() != nil && ctx.Err() == nil)
		if err != nil {
			return nil, core.Wrap("its driver has failed", core.WorkerLost, err)
		}
		text := n.Text
		if n.At > item.Read {
			text = append(fmt.Appendf(nil, "\n"+truncationNote, driver.ID()), text...)
		}
		if len(text) > 0 {
			err := js.retryStep(ctx, func(ctx context.Context) error {
				item.stopping = active.Err() != nil
				return js.appendLog(ctx, item, text, n.At+int64(len(n.Text)))
			})
			if err != nil {
				return nil, err
			}
		}
		if n.ExitCode != nil && n.Interrupted {
			return nil, errDrained
		}
		exitCode = n.ExitCode
		checkDrain(ctx)
	}
	return exitCode, nil
}
