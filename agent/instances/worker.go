package instances

import (
	"cmp"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"yr/agent/calls"
	"yr/agent/capacity"
	"yr/agent/loop"
	"yr/agent/objects"
	"yr/agent/workers"
	"yr/pkg/wire"
	"yr/pkg/yr"
)

// owner is an instance in its role as a workers.Requester and a workers.InstanceOwner.
type owner struct{ in *Instance }

func (o owner) WorkerConnected(*workers.Worker) { o.in.construct() }

func (o owner) WantsWorkers() (int, *calls.Caller) {
	if in := o.in; in.state == yr.StateScheduling && in.enqueued && !in.fenced() {
		return 1, in.constructor.Caller()
	}
	return 0, nil
}

func (o owner) NewWorker() *workers.Worker {
	in := o.in
	w := in.table.opt.Workers.NewWorker(o, in.job, capacity.NewClaim(in.job.Owner(in.options, ""), in.options))
	w.Instance, w.Class, w.Create = in.id, in.class, in.encoded
	in.setRestarts(w)
	return w
}

// setRestarts lets the node of a new worker know whether a restart is left. A move counts as a restart and adds one.
func (in *Instance) setRestarts(w *workers.Worker) {
	w.Restarts = in.restarts
	if limit := in.options.GetRecoverRetryTimes(); in.moves > 0 {
		w.Options = proto.CloneOf(in.options)
		w.Options.RecoverRetryTimes = max(limit, limit+in.moves) // the sum may overflow
	}
}

func (o owner) WorkerPlaced(w *workers.Worker) {
	in := o.in
	in.worker, in.lastWorker, in.unconstructed, in.scheduleBy = w, w.ID, false, time.Time{}
	in.setState(yr.StateCreating, "its worker is starting")
}

func (o owner) Unschedulable(cause error) {
	o.in.fail(yr.StateScheduleFailed, yr.Wrap("create "+o.in.class, yr.CodeOf(cause), cause))
}

func (o owner) WorkerWaits(reason string) {
	if o.in.state == yr.StateCreating {
		o.in.reason = reason
	}
}

func (o owner) Constructed(w *workers.Worker, values []wire.Value) bool {
	in := o.in
	if in.worker != w || in.state != yr.StateCreating {
		return false
	}
	in.unconstructed = false
	if calls.IsFailure(values) {
		in.failWith(yr.StateFatal, objects.Clone(values...)[0])
		return true
	}
	in.demand.Succeeded()
	in.recoverBy = time.Time{}
	in.endMove()
	in.setState(yr.StateRunning, "")
	in.writeRecord("")
	in.endUpgrade(nil)
	in.notifyWatchers()
	if !in.restartable() {
		in.releaseConstructor()
	}
	in.dispatch()
	in.checkReachableSoon()
	return true
}

// hot: once per batch of results.
func (o owner) WorkerAnswered(_ *workers.Worker, count int, each time.Duration) {
	o.in.queue.duration.Add(count, each)
	o.in.saveIfPaused()
	o.in.dispatch()
}

// WorkerTick lets blocked generators run on if other calls wait behind them, because their consumer may wait for one of those.
// A window that the caller has chosen is lifted only for the reconstruction of an item, which the caller cannot foresee.
func (o owner) WorkerTick(w *workers.Worker) {
	if load := w.Load(); w.Blocked() && (o.in.queue.pending > 0 || load.Len() > load.Concurrency) {
		for _, task := range load.Tasks() {
			switch c := task.Call; {
			case c == nil:
			case !c.HasWindow() || o.in.queue.all.OtherReconstructs(c):
				c.LiftBackpressure()
			default:
				w.TickIn(loop.TickIdle) // an item may get lost later
			}
		}
	}
}

func (o owner) WorkerRefused(w *workers.Worker, cause error) {
	in := o.in
	if in.worker != w {
		return
	}
	in.worker = nil
	switch {
	case in.stopping():
		in.finish()
	case in.constructor != nil && yr.CodeOf(cause) != yr.RateLimited && (yr.CodeOf(cause) == yr.ResourceNotEnough || !in.demand.Failed(w, cause)):
		in.table.enqueue(in)
	default:
		in.fail(yr.StateFatal, cause)
	}
}

func (o owner) WorkerExited(w *workers.Worker, e workers.Exit) {
	in := o.in
	in.worker, in.lastProcess = nil, processOf(w)
	switch {
	case in.stopping():
		in.finish()
	case in.continuesUpgrade(w, e):
	case !e.Connected:
		cause := w.StartError("create "+in.class, "its worker", e)
		if in.demand.Failed(w, cause) || in.constructor == nil {
			in.fail(yr.StateFatal, cause)
		} else {
			in.table.enqueue(in)
		}
	case in.move.stopped:
		w.Requeue(e.Unanswered)
		in.continueMove()
	default:
		in.restartOrFail(w, e)
	}
}

func (in *Instance) mayRestart() bool {
	hasRetries := uint64(in.restarts) < uint64(in.options.GetRecoverRetryTimes())+uint64(in.moves)
	return in.restartable() && hasRetries && in.constructor != nil && (!in.job.Ended() || in.options.GetDetached())
}

func (in *Instance) restartOrFail(w *workers.Worker, e workers.Exit) {
	if in.move.next != nil {
		in.endMove()
	}
	if u := in.upgrade; u != nil && u.old == w {
		in.refuseUpgrade(yr.Unavailable, "its worker has ended meanwhile; try again")
	}
	if e.Evacuated {
		in.moves++
	}
	if in.mayRestart() {
		in.countRestart()
		in.table.restarts++
		in.failInterrupted(w, &e)
		w.Requeue(e.Unanswered) // at least once: they may have run
		in.setState(yr.StateFailed, fmt.Sprintf("its process ended (%s); restarting, attempt %d", e.Text, in.restarts))
		in.notifyWatchers()
		in.table.enqueue(in)
		return
	}
	name, advice := in.label(), ", or set "+in.restartOption()+" to have it restarted"
	if service := yr.ServiceOf(in.options.GetLabels()); service != "" { // the service replaces it
		name, advice = name+" of the service "+service, ""
	}
	cause := yr.E("instance "+name, cmp.Or(e.Code, yr.InstanceExited), "its process ended (%s); see `yr logs %s`%s", e.Text, in.id, advice)
	in.endWith(yr.StateFatal, objects.ErrorValue(cause.With(e.Detail)))
}

// failInterrupted fails the calls that a crashed worker may have started, and that must not be started again.
func (in *Instance) failInterrupted(w *workers.Worker, e *workers.Exit) {
	for _, c := range e.Unanswered {
		if !c.RunsOn(w) || e.Unstarted(c) {
			continue
		}
		limit := cmp.Or(c.MaxAttempts, in.options.GetMethodAttempts())
		if limit > 0 && c.CountLostAttempt() >= limit {
			c.Fail(yr.E("call "+c.Name(), yr.InstanceExited,
				"the process of instance %s ended while the call ran (%s), and is being restarted; "+
					"raise method_retry_times if the call may run again", in.label(), e.Text).With(e.Detail))
		}
	}
}

func (in *Instance) countRestart() {
	in.restarts++
	if ms := in.options.GetRecoverTimeoutMs(); ms > 0 && in.recoverBy.IsZero() {
		in.recoverBy = in.table.loop.Now().Add(wire.Milliseconds(ms))
		in.tickIn(0)
	}
}
