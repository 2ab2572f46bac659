package workers

import (
	"fmt"
	"slices"
	"time"

	"yr/agent/calls"
	"yr/agent/capacity"
	"yr/agent/loop"
	"yr/pkg/retry"
	"yr/pkg/yr"
	"yr/scheduler"
)

const (
	// maxStartFailures is how many workers in a row may exit before they connect, once no other node is left to try.
	maxStartFailures = 3
	startBackoff     = 50 * time.Millisecond
	// A node on which a start has failed is avoided for avoidFor. After maxAvoided failures in a row, the fault is the work's.
	avoidFor, maxAvoided = 10 * time.Second, 8
	// leaderInterval is the least time between two requests to the leader for the same worker.
	leaderInterval = 250 * time.Millisecond
	// gainingInterval replaces it while other nodes hand workers over, so that a program soon has its share of all nodes.
	gainingInterval = 25 * time.Millisecond
	// joiningInterval replaces it while a node is starting for the worker.
	joiningInterval = 100 * time.Millisecond
)

// Requester is a pool or an instance that needs workers.
type Requester interface {
	// WantsWorkers returns how many it needs now, and the session that waits for the work.
	WantsWorkers() (int, *calls.Caller)
	NewWorker() *Worker
	WorkerPlaced(w *Worker)
	Unschedulable(cause error)
}

// Demand gets the workers for a requester: it waits for resources, asks the leader, and avoids nodes that fail.
type Demand struct {
	table       *Table
	requester   Requester
	ticket      capacity.Ticket
	nestedIn    *calls.Caller // the worker whose call waits, as of the ticket
	inFlight    bool          // a request to the leader
	queryAt     time.Time     // the earliest next one
	foundNoRoom bool          // the leader's last response for the present ticket was that all nodes are full

	failures   int // in a row
	failure    error
	failedAt   time.Time
	backingOff bool
	avoid      []yr.Node
	exhausted  bool // avoiding nodes has not helped
}

// NewDemand returns a demand that is not queued.
func (t *Table) NewDemand(r Requester) *Demand { return &Demand{table: t, requester: r} }

// Raise queues the demand if the requester wants workers.
//
// hot: once per call that finds all workers busy.
func (d *Demand) Raise() {
	wanted, caller := d.requester.WantsWorkers()
	if caller != nil && caller.Worker == nil && !caller.InWorker {
		caller = nil
	}
	if wanted > 0 && !d.backingOff && (!d.ticket.Queued() || d.nestedIn != caller) {
		d.nestedIn = caller
		d.table.opt.Capacity.Wait(&d.ticket, d, new(d.newWorker().Claim))
	}
}

// Cancel removes the demand from the queue.
func (d *Demand) Cancel() {
	d.foundNoRoom = false
	d.table.opt.Capacity.Cancel(&d.ticket)
}

func (d *Demand) requeue() {
	d.Cancel()
	d.Raise()
}

// Reason returns what the demand waits for, or "".
func (d *Demand) Reason() string {
	if d.backingOff {
		return "workers could not be started, trying again: " + d.failure.Error()
	}
	reason := d.table.opt.Capacity.Explain(&d.ticket)
	if reason != "" && len(d.avoid) > 0 {
		reason += fmt.Sprintf("; it avoids the nodes %s: %s", d.avoid, d.failure)
	}
	return reason
}

func (d *Demand) newWorker() *Worker {
	w := d.requester.NewWorker()
	w.Avoid = d.avoid
	if len(d.avoid) > 0 || w.onlyOn != "" {
		w.Distinct = d
	} else if d.nestedIn != nil { // it may be overcommitted when others may not
		w.Distinct = d.nestedIn
	}
	return w
}

// Wanted implements capacity.Waiter.
func (d *Demand) Wanted() int {
	wanted, _ := d.requester.WantsWorkers()
	return wanted
}

// TryStart implements capacity.Waiter.
func (d *Demand) TryStart() {
	t := d.table
	if len(d.avoid) > 0 && t.loop.Since(d.failedAt) > avoidFor {
		d.avoid = nil
		d.requeue()
		return
	}
	if d.takeFromSibling() {
		return
	}
	_, caller := d.requester.WantsWorkers()
	w := d.newWorker()
	err := t.start(w, caller)
	switch code := yr.CodeOf(err); {
	case err == nil:
		d.placed(w)
	case w.onlyOn != "" && code == yr.ResourceNotEnough:
		d.ticket.SetReason(err.Error())
	case w.onlyOn != "":
		d.Cancel()
		d.requester.Unschedulable(err)
	case t.opt.Capacity.LeaderMayPlace(&w.Claim) && (code == yr.ResourceNotEnough || code == yr.ResourceConfigError):
		if !d.inFlight && !t.loop.Now().Before(d.queryAt) && !d.queryLeader() {
			d.ticket.SetReason(err.Error())
		}
	case code == yr.ResourceNotEnough, w.WaitsForNode(code):
		d.ticket.SetReason(err.Error())
	default:
		d.Cancel()
		d.requester.Unschedulable(err)
	}
}

func (d *Demand) placed(w *Worker) {
	d.requester.WorkerPlaced(w)
	d.requeue()
}

func (d *Demand) queryLeader() bool {
	t, w := d.table, d.newWorker()
	return t.opt.Capacity.RequestNode(&d.inFlight, &w.Claim, func(plan scheduler.Plan, err error) {
		d.queryAt = t.loop.Now().Add(leaderInterval)
		d.foundNoRoom = err == nil && plan.Verdict == scheduler.Wait && d.ticket.Queued()
		d.ticket.ObserveGrowth(plan.Growth)
		if plan.Growth.Starting {
			d.queryAt = t.loop.Now().Add(joiningInterval)
		}
		switch wanted, caller := d.requester.WantsWorkers(); {
		case wanted == 0:
			d.queryAt = time.Time{}
			if plan.Verdict == scheduler.Placed && plan.Node == t.loop.Node {
				t.opt.Capacity.Confirm(w.ID)
			}
		case err != nil:
			d.ticket.SetReason(capacity.WaitsFor(w.Need) + "; the leader could not be asked for a node: " + yr.Reason(err))
		case (plan.Verdict == scheduler.Never || plan.Growth.Required) && len(w.Avoid) > 0:
			d.avoid, d.exhausted, d.queryAt = nil, true, time.Time{}
			d.requeue()
		case plan.Verdict == scheduler.Never && w.WaitsForNode(plan.Code):
			d.ticket.SetReason(plan.Reason)
		case plan.Verdict == scheduler.Never:
			d.Cancel()
			d.requester.Unschedulable(yr.E("schedule", plan.Code, "%s", plan.Reason))
		case plan.Verdict == scheduler.Wait:
			d.ticket.SetReason(plan.Reason)
			t.opt.Capacity.Preempt(&w.Claim)
			t.opt.Capacity.SendDemand(plan.Node, &w.Claim)
			if t.opt.Capacity.Gaining(&w.Claim, wanted) {
				d.queryAt = t.loop.Now().Add(gainingInterval)
			}
		default:
			if err := t.StartAt(plan, w, caller); err != nil {
				d.ticket.SetReason(err.Error())
				return
			}
			if w.Instance.IsZero() {
				d.queryAt = time.Time{} // the next worker may fit too
			}
			d.placed(w)
		}
	})
}

// refused delays the next request to the leader, which would name the same node again.
func (d *Demand) refused() { d.queryAt = d.table.loop.Now().Add(loop.TickBusy) }

// Failed records a worker that did not connect, and reports whether the work should fail.
func (d *Demand) Failed(w *Worker, cause error) (giveUp bool) {
	t, node := d.table, d.table.loop.Node
	if host := w.Host(); host != nil {
		node = host.Node
	}
	if slices.Contains(d.avoid, node) { // it was started together with the one that failed first
		return false
	}
	d.Cancel()
	d.failures, d.failure, d.failedAt = d.failures+1, cause, t.loop.Now()
	if !d.exhausted && d.failures < maxAvoided && len(t.opt.Peers.Staying()) > 0 && !w.InGroup() && w.Options.GetPlacement() == "" {
		t.loop.Log.Warn().Err(cause).Str("node", string(node)).Str("job", string(w.Job.ID)).Msg("a worker could not be started; other nodes are tried")
		d.avoid, d.queryAt = append(d.avoid, node), time.Time{}
		return false
	}
	d.avoid, d.backingOff = nil, true
	t.loop.After(retry.Delay(startBackoff, time.Second, d.failures), func() {
		d.backingOff = false
		d.Raise()
	})
	if d.failures < maxStartFailures {
		return false
	}
	d.Succeeded()
	return true
}

// Succeeded resets the count of failures.
func (d *Demand) Succeeded() { d.failures, d.exhausted = 0, false }
