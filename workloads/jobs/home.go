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
	core "yr/pkg/yr"
	"yr/sdk/go/yr"
	"yr/workloads/ownership"
)

// What the home of a job does for it. A daemon may crash between any two steps, and the next one goes
// on: a job is RUNNING in the records before its command starts, and no driver is made for it after that.

// renewEvery is how often the lease of a job is renewed until it has ended.
const renewEvery = time.Hour

var errUnwanted = core.E("job", core.ScheduleCancelled, "it has ended, or is to stop")

// takeUp is the home of a job for one term.
func (js *Jobs) takeUp(term context.Context, r durable.Record, fence durable.Condition) {
	d := duty{key: r.Key, owner: []durable.Condition{fence}}
	if json.Unmarshal(r.Value, &d) != nil {
		return
	}
	js.homed.Add(1)
	defer js.homed.Add(-1)
	d.Owned = true
	_ = js.insist(term, func(ctx context.Context) error {
		j, err := js.readOf(ctx, d)
		if err == nil && j.Home != js.opt.Node {
			_, err = js.change(ctx, d, func(v *core.SubmissionView) { v.Home = js.opt.Node })
		}
		return err
	})
	js.seeThrough(term, d)
}

// disown lets masters take the duties that a released version has left on this node.
func (js *Jobs) disown(ctx context.Context) error {
	own := dutiesOf(js.opt.Node)
	return js.scan(ctx, own, own, func(r durable.Record) (err error) {
		if d := (duty{}); json.Unmarshal(r.Value, &d) == nil && !d.Owned {
			d.Owned = true
			_, err = js.opt.Records.Apply(ctx, durable.Txn{If: []durable.Condition{{Key: r.Key, Revision: r.Revision}}, Do: []durable.Write{{Key: r.Key, Value: encode(d)}}})
		}
		return err
	})
}

// mayTake reports whether a duty that nobody has claimed is free. One of a released version is not while its node lives.
func (js *Jobs) mayTake(ctx context.Context, r durable.Record) bool {
	if d := (duty{}); json.Unmarshal(r.Value, &d) != nil || d.Owned {
		return d.Owned
	}
	nodes, err := js.opt.Nodes(ctx)
	return err == nil && !slices.ContainsFunc(nodes, func(n core.NodeView) bool {
		return n.State != "lost" && strings.HasPrefix(r.Key, dutiesOf(n.ID))
	})
}

func (js *Jobs) seeThrough(ctx context.Context, d duty) {
	wanted, unwant := context.WithCancel(ctx)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer unwant()
	watching.Go(func() {
		for js.isWanted(wanted, d) && ownership.Pause(wanted, lookAgain) {
			continue
		}
		unwant()
	})
	var exitCode *int
	driver, cause := js.start(ctx, wanted, d)
	if cause == nil {
		exitCode, cause = js.follow(ctx, wanted, d, driver)
	}
	for _, step := range []func(context.Context) error{
		func(ctx context.Context) error {
			_, err := js.change(ctx, d, func(v *core.SubmissionView) { end(v, exitCode, cause) })
			return err
		},
		func(ctx context.Context) error {
			driver, err := js.findDriver(ctx, d)
			if err != nil {
				return err
			}
			return driver.Terminate(ctx)
		},
		func(ctx context.Context) error { return durable.Delete(ctx, js.opt.Records, d.key) },
	} {
		if ctx.Err() == nil {
			_ = js.insist(ctx, step)
		}
	}
}

// isWanted reports false if a job is to stop, has ended or is gone. Else it keeps the job in the
// records, and returns when there is a reason to ask again.
func (js *Jobs) isWanted(ctx context.Context, d duty) bool {
	ctx, cancel := context.WithTimeout(ctx, renewEvery)
	defer cancel()
	key := stateKey(d.Tenant, d.ID)
	page, err := js.opt.Records.Range(ctx, key, key+"\x00", 1)
	if err != nil {
		return true
	}
	if len(page.Records) == 0 {
		return false
	}
	if j, err := decode(page.Records[0]); err == nil && (j.lease != d.Lease || j.Stopping || j.State.Ended()) {
		return false
	}
	_ = js.opt.Records.Renew(ctx, d.Lease) // there are hundreds of further tries before it runs out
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
func (js *Jobs) start(ctx, wanted context.Context, d duty) (driver *yr.Instance, err error) {
	var j job
	if err := js.insist(ctx, func(ctx context.Context) (err error) { j, err = js.readOf(ctx, d); return err }); err != nil {
		return nil, err
	}
	find := func(ctx context.Context) (err error) { driver, err = js.findDriver(ctx, d); return err }
	if j.State == core.SubmissionRunning {
		if err = js.insist(ctx, find); errors.Is(err, core.InstanceNotFound) {
			err = core.E("node "+string(j.Node), core.InstanceExited, "it is lost or was started anew, and the job's driver has not survived; submit the job again")
		}
		return driver, err
	}
	if j.State.Ended() || j.Stopping {
		return nil, errUnwanted
	}
	if err = js.insist(wanted, find); errors.Is(err, core.InstanceNotFound) { // else an earlier daemon has made it
		driver, err = js.makeDriver(wanted, j)
	}
	if err != nil {
		return nil, err
	}
	at, err := ask[place](ctx, driver, "place")
	if err != nil {
		return nil, err
	}
	err = js.insist(ctx, func(ctx context.Context) (err error) {
		j, err = js.change(ctx, d, func(v *core.SubmissionView) {
			v.State, v.Reason, v.Started = core.SubmissionRunning, "", time.Now().UTC()
			v.Instance, v.Node, v.NodeIP, v.PID = driver.ID(), core.Node(at.Node), at.IP, at.PID
		})
		return err
	})
	if err == nil && (j.State.Ended() || j.Stopping) {
		err = errUnwanted
	}
	return driver, err
}

// follow has the command run, and copies its output to the log until it has ended.
func (js *Jobs) follow(ctx, wanted context.Context, d duty, driver *yr.Instance) (exitCode *int, err error) {
	for exitCode == nil {
		n, err := ask[news](ctx, driver, "follow", d.Read, wanted.Err() != nil && ctx.Err() == nil)
		if err != nil {
			return nil, core.Wrap("its driver has failed", core.WorkerLost, err)
		}
		text := n.Text
		if n.At > d.Read {
			text = append(fmt.Appendf(nil, "\n"+leftOut, driver.ID()), text...)
		}
		if len(text) > 0 {
			err := js.insist(ctx, func(ctx context.Context) error { return js.appendLog(ctx, &d, text, n.At+int64(len(n.Text))) })
			if err != nil {
				return nil, err
			}
		}
		exitCode = n.ExitCode
	}
	return exitCode, nil
}
