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

// What the home of a job does for it. A daemon may crash between any two steps, and the next one goes
// on: a job is RUNNING in the records before its command starts, and no driver is made for it after that.

// renewInterval is how often the lease of a job is renewed until it has ended.
const renewInterval = time.Hour

var errStopped = core.E("job", core.ScheduleCancelled, "it has ended, or is to stop")

// own is the home of a job for one term.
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

// upgradeWorkItems lets masters take the duties that a released version has left on this node.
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

// mayClaim reports whether a duty that nobody has claimed is free. One of a released version is not while its node lives.
func (js *Jobs) mayClaim(ctx context.Context, r durable.Record) bool {
	if item := (workItem{}); json.Unmarshal(r.Value, &item) != nil || item.Owned {
		return item.Owned
	}
	nodes, err := js.opt.Nodes(ctx)
	return err == nil && !slices.ContainsFunc(nodes, func(n core.NodeView) bool {
		return n.State != "lost" && strings.HasPrefix(r.Key, workItemsOf(n.ID))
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
	var exitCode *int
	driver, cause := js.start(ctx, active, item)
	if cause == nil {
		exitCode, cause = js.follow(ctx, active, item, driver)
	}
	for _, step := range []func(context.Context) error{
		func(ctx context.Context) error {
			_, err := js.update(ctx, item, func(v *core.SubmissionView) { finish(v, exitCode, cause) })
			return err
		},
		func(ctx context.Context) error {
			driver, err := js.findDriver(ctx, item)
			if err != nil {
				return err
			}
			return driver.Terminate(ctx)
		},
		func(ctx context.Context) error { return durable.Delete(ctx, js.opt.Records, item.key) },
	} {
		if ctx.Err() == nil {
			_ = js.retryStep(ctx, step)
		}
	}
}

// waitWhileActive reports false if a job is to stop, has ended or is gone. Else it keeps the job in the
// records, and returns when there is a reason to ask again.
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
	_ = js.opt.Records.Renew(ctx, item.Lease) // there are hundreds of further tries before it runs out
	if changes, err := js.opt.Records.Watch(ctx, key, page.Revision); err == nil {
		for c := range changes {
			if len(c.Events) > 0 {
				break
			}
		}
	}
	return true
}

// start returns the driver of a job that is RUNNING then.
func (js *Jobs) start(ctx, active context.Context, item workItem) (driver *yr.Instance, err error) {
	var j job
	if err := js.retryStep(ctx, func(ctx context.Context) (err error) { j, err = js.readItem(ctx, item); return err }); err != nil {
		return nil, err
	}
	find := func(ctx context.Context) (err error) { driver, err = js.findDriver(ctx, item); return err }
	if j.State == core.SubmissionRunning {
		if err = js.retryStep(ctx, find); errors.Is(err, core.InstanceNotFound) {
			err = core.E("node "+string(j.Node), core.InstanceExited, "it is lost or was started anew, and the job's driver has not survived; submit the job again")
		}
		return driver, err
	}
	if j.State.Ended() || j.Stopping {
		return nil, errStopped
	}
	if err = js.retryStep(active, find); errors.Is(err, core.InstanceNotFound) { // else an earlier daemon has made it
		driver, err = js.createDriver(active, j)
	}
	if err != nil {
		return nil, err
	}
	at, err := callDriver[driverLocation](ctx, driver, "place")
	if err != nil {
		return nil, err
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
	return driver, err
}

// follow has the command run, and copies its output to the log until it has ended.
func (js *Jobs) follow(ctx, active context.Context, item workItem, driver *yr.Instance) (exitCode *int, err error) {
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
			err := js.retryStep(ctx, func(ctx context.Context) error { return js.appendLog(ctx, &item, text, n.At+int64(len(n.Text))) })
			if err != nil {
				return nil, err
			}
		}
		exitCode = n.ExitCode
	}
	return exitCode, nil
}
