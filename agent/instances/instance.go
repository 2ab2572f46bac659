package instances

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"yr/agent/calls"
	"yr/agent/jobs"
	"yr/agent/keys"
	"yr/agent/loop"
	"yr/agent/objects"
	"yr/agent/workers"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// Instance is an instance whose home is this node, or a proxy for one of another node.
type Instance struct {
	table      *Table
	id         yr.ID
	job        *jobs.Job
	options    *wirepb.Options
	class      string
	descriptor []byte
	encoded    []byte // the CREATE that its worker keeps

	state    yr.InstanceState
	since    time.Time
	reason   string     // why it waits, or why it has ended
	cause    string     // why its creation failed, without the operation; may be empty
	failure  wire.Value // the error of its calls, if it has failed
	exitCode yr.Code    // the code of that error, if it was terminated
	watchers map[*calls.Caller]bool
	onEnded  []func()

	sweepWatchersAt int // the number of watchers at which the closed ones are deleted

	constructor   *calls.Call // nil once it cannot run again
	blueprint     *blueprint  // nil unless it could need a substitute
	worker        *workers.Worker
	lastWorker    yr.ID   // names its log files after its end
	lastProcess   process // for the list of ended instances
	unconstructed bool    // its recovered worker has not started the constructor
	demand        *workers.Demand
	enqueued      bool      // its constructor has had its arguments
	scheduleBy    time.Time // zero: no limit
	recoverBy     time.Time // zero: no limit
	restarts      uint32
	moves         uint32 // the restarts that were due to moves

	timer      loop.Timer
	queue      queue
	name       name
	handles    handles
	move       move
	upgrade    *upgrade             // nil unless it is getting another build
	renewAt    time.Time            // of its saved state
	record     *wirepb.KeptInstance // set if it outlives its home
	stored     bool                 // its record was written
	reclaiming bool                 // after an outage, it is not known yet whether another node has recreated it
	yielded    bool                 // another node has recovered it, and owns its saved state
	leaving    bool                 // this node shuts down, and the leader will recreate it

	wantsUpgrade bool // if another instance has its name, that one is to get its build
	readsRecord  bool // after a restart of the daemon

	proxy   *proxy    // set if its home is another node
	aliasOf *Instance // set if its calls go to another Instance
	rehomed bool      // its home is another node now, and peers that call it are redirected
}

func (t *Table) newInstance(id yr.ID, j *jobs.Job) *Instance {
	in := &Instance{table: t, id: id, job: j, class: "instance", state: yr.StateNew, since: t.loop.Now(), exitCode: yr.InstanceExited}
	in.demand = t.opt.Workers.NewDemand(owner{in})
	return in
}

func (in *Instance) describe(o *wirepb.Options, m *wirepb.Create) {
	in.options, in.class, in.descriptor = o, m.GetName(), m.GetDescriptor_()
}

// Job returns the job that has created the instance.
func (in *Instance) Job() *jobs.Job { return in.resolve().job }

func (in *Instance) resolve() *Instance {
	for in.aliasOf != nil {
		in = in.aliasOf
	}
	return in
}

func (in *Instance) part() jobs.Part {
	if in.options.GetDetached() {
		return jobs.DetachedInstance
	}
	return jobs.Instance
}

func (in *Instance) restartable() bool { return in.options.GetRecoverRetryTimes() > 0 }

// restartOption names the option that makes it restartable, for messages.
func (in *Instance) restartOption() string { return in.job.OptionName("recover_retry_times") }

// stopping reports whether the instance takes no more calls.
func (in *Instance) stopping() bool { return in.state == yr.StateExiting || in.state.Ended() }

// label names the instance in messages.
func (in *Instance) label() string {
	if name := in.options.GetName(); name != "" {
		return `"` + name + `"`
	}
	return in.id.String()
}

func (in *Instance) errorf(code yr.Code, format string, args ...any) error {
	return yr.E("instance "+in.label(), code, format, args...)
}

func (in *Instance) setState(state yr.InstanceState, reason string) {
	in.state, in.reason, in.since = state, reason, in.table.loop.Now()
	in.tickIn(0)
	if state != yr.StateScheduling {
		in.demand.Cancel()
	}
	if in.constructor == nil || state != yr.StateRunning && !in.stopping() {
		return
	}
	result := calls.Creation{Class: in.class}
	if state != yr.StateRunning {
		result.Error = cmp.Or(calls.ErrorText(&in.failure), reason, state.String())
	}
	if w := in.worker; w != nil {
		result.Worker, result.Placed, result.Launched = w, w.Born, w.Launched()
	}
	in.constructor.RecordCreation(result)
}

// fenced reports whether the instance must not run, because another node may be recreating it.
func (in *Instance) fenced() bool {
	return in.reclaiming || in.revivable() && in.table.opt.Peers.Isolated()
}

func (in *Instance) waitReason() string {
	switch {
	case in.state != yr.StateScheduling:
		return in.reason
	case in.fenced():
		return "its node has lost touch with the cluster, which may make it anew elsewhere"
	}
	return cmp.Or(in.demand.Reason(), in.reason)
}

// begin starts a new instance: it claims the name, awaits the arguments, gets a worker and runs the constructor.
func (in *Instance) begin() {
	if in.options.GetName() != "" && in.name.record == nil {
		in.claimName()
		return
	}
	in.setState(yr.StateScheduling, "it waits for its arguments")
	if in.options.GetName() != "" { // its handles can be passed on from now
		in.notifyWatchers()
	}
	in.constructor.Submit()
}

// constructor is the calls.Target of an instance's constructor.
type constructor struct{ mailbox }

func (c constructor) Submit(*calls.Call) bool      { return false }
func (c constructor) ArgumentsFailed(v wire.Value) { c.in.failWith(yr.StateFatal, v) }

func (c constructor) Ready(call *calls.Call) {
	call.SaveArguments()
	switch in := c.in; {
	case in.stopping():
	case in.worker == nil:
		in.table.enqueue(in)
	case in.state == yr.StateCreating && in.worker.HasConnected() && !in.worker.Constructing(): // the arguments were fetched
		in.construct()
	}
}

func (in *Instance) construct() {
	switch {
	case in.constructor == nil:
		in.failUnconstructed()
	case in.worker.CanRead(in.constructor):
		in.reason, in.unconstructed = "its constructor is running", false
		in.worker.Construct(in.constructor)
	default:
		in.reason = "its arguments are being brought to its node"
	}
}

func (in *Instance) releaseConstructor() {
	if c := in.constructor; c != nil {
		in.constructor = nil
		c.Release()
	}
}

func (in *Instance) checkTimeouts() {
	now, o := in.table.loop.Now(), in.options
	switch idle := o.GetIdleTimeoutS(); {
	case in.state == yr.StateScheduling && in.enqueued && in.scheduleTimedOut(now) && !in.table.loop.Recovering():
		in.fail(yr.StateScheduleFailed, yr.E("create "+in.class, yr.ResourceNotEnough,
			"the instance cannot be scheduled within %d ms. The latest failure: %s", o.GetScheduleTimeoutMs(), in.waitReason()))
	case !in.recoverBy.IsZero() && now.After(in.recoverBy):
		in.fail(yr.StateFatal, in.errorf(yr.InstanceExited,
			"its process ended, and it could not be restarted within %d ms (RECOVER_RETRY_TIMEOUT): %s", o.GetRecoverTimeoutMs(), in.waitReason()))
	case idle > 0 && in.state == yr.StateRunning && in.queue.pending == 0 && in.upgrade == nil && in.worker.IdleFor().Seconds() > float64(idle):
		in.terminate(yr.InstanceEvicted, fmt.Sprintf("evicted after idle for more than %d seconds", idle))
	}
}

func (in *Instance) fail(state yr.InstanceState, cause error) {
	if e, ok := errors.AsType[*yr.Error](cause); ok && e.Op == "create "+in.class && !in.state.Ended() {
		in.cause = e.Msg
		if e.Err != nil {
			in.cause = e.Err.Error()
		}
	}
	in.failWith(state, objects.ErrorValue(cause))
}

// failWith ends an instance that cannot be created or cannot continue. Its calls get the error v.
func (in *Instance) failWith(state yr.InstanceState, v wire.Value) {
	v.Detail = cmp.Or(v.Detail, yr.CreateFailed)
	in.endWith(state, v)
}

func (in *Instance) endWith(state yr.InstanceState, v wire.Value) {
	if in.state.Ended() || in.rollsBack(&v) {
		return
	}
	reason := string(v.Data)
	if v.Serialized {
		reason = "its constructor raised " + cmp.Or(wire.ExceptionSummary(v.Data), "an exception")
	}
	if in.record != nil {
		in.table.loop.Log.Warn().Stringer("instance", in.id).Str("reason", reason).Msg("a detached instance has failed for good")
	}
	in.failure = v
	in.setState(state, reason)
	in.releaseName()
	if in.worker == nil {
		in.finish()
		return
	}
	in.worker.Stop("its instance failed: " + reason)
	in.failCalls()
	in.notifyWatchers()
}

// terminate runs the instance's shutdown hook, and kills its worker after the grace period. Its calls fail with code.
func (in *Instance) terminate(code yr.Code, reason string) {
	if in.stopping() {
		return
	}
	in.exitCode, in.leaving = code, in.outlivesNode() && in.stored && in.revivable()
	in.setState(yr.StateExiting, in.errorf(code, "%s", reason).Error())
	in.releaseName()
	in.failCalls()
	switch w, grace := in.worker, in.table.opt.Workers.Grace(in.options); {
	case w == nil:
		in.finish()
	case !w.Connected() || grace == 0 || w.Constructing() || w.Killed():
		w.Stop(in.reason)
	default:
		w.Shutdown(in.reason, grace, in.outlivesNode())
	}
}

// finish removes a stopping instance that has no worker any more.
func (in *Instance) finish() {
	t := in.table
	switch {
	case in.state != yr.StateExiting:
	case in.exitCode == yr.InstanceEvicted:
		in.setState(yr.StateEvicted, in.reason)
	default:
		in.setState(yr.StateExited, in.reason)
	}
	in.failCalls()
	in.releaseConstructor()
	if !t.remove(in) { // a resent CREATE has replaced it
		return
	}
	in.endMove()
	in.endUpgrade(in.errorf(yr.InstanceExited, "it has ended: %s", in.reason))
	if !in.yielded && !in.outlivesNode() {
		in.deleteRecord()
		in.updateSavedState(keys.Delete, 0)
	}
	in.recordEnd()
	for _, f := range in.onEnded {
		f()
	}
	in.onEnded = nil
	in.terminateGroup()
	in.job.TryFinish()
	t.opt.Capacity.Changed()
	in.notifyWatchers()
}

// terminateGroup ends the instances that share their lifetime with this one.
func (in *Instance) terminateGroup() {
	if in.options.GetGroup() == "" {
		return
	}
	for _, other := range in.table.instances {
		if other.job == in.job && other.options.GetGroup() == in.options.GetGroup() && !other.stopping() {
			other.failure.Detail = yr.GroupEnded
			other.terminate(yr.InstanceExited, fmt.Sprintf("instance %s of its group has ended: %s", in.label(), in.reason))
		}
	}
}
