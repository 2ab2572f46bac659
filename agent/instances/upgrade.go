package instances

// Giving a named, durable instance another build. It keeps its ID, its name, its mailbox and its saved state.
//
// The mailbox pauses and the instance saves its state. A second instance, the checker, has the new build and only
// reads that state. Then the old worker stops, and the new build starts as after a restart. If that fails, the
// old build starts again.

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"yr/agent/calls"
	"yr/agent/jobs"
	"yr/agent/launch"
	"yr/agent/loop"
	"yr/agent/peers"
	"yr/agent/workers"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/scheduler"
	"yr/store"
)

// upgradeWait limits each wait of an upgrade: for its turn, for running calls, for the checker, and for resources.
const upgradeWait = time.Minute

// upgrade is the state of an upgrade. The mailbox is paused while an instance has one.
type upgrade struct {
	next *wirepb.KeptInstance // has the new build's Create and Job
	done func(error)

	old      *workers.Worker
	checker  *Instance
	stopped  bool                 // the old worker was asked to exit
	previous *wirepb.KeptInstance // the old build, while the new one starts
	failure  error                // why the new build has not started

	spentRestarts uint32 // of the old build
}

// uploads returns the packages of the instance's own code. It is empty if its build is not known.
func uploads(o *wirepb.Options) (uris []string) {
	env, err := launch.ParseRuntimeEnv(o.GetRuntimeEnv())
	if err != nil || o.GetFunction() != "" || o.GetHandler() != "" {
		return nil
	}
	for _, part := range env.Code {
		if part.Language == o.GetLanguage() {
			uris = append(uris, part.URI)
		}
	}
	slices.Sort(uris)
	return slices.Compact(uris)
}

// build is what a program that finds the instance compares with its own uploads.
func (in *Instance) build() []string {
	if !in.options.GetDetached() || in.options.GetLanguage() == "python" {
		return nil
	}
	return uploads(in.options)
}

// takeUpgradeOption removes the request from a CREATE, so that a restart from its record does not repeat it.
func takeUpgradeOption(o *wirepb.Options) bool {
	wanted := o.GetCustomExtensions()[wire.UpgradeExtension] == "true"
	if wanted {
		delete(o.CustomExtensions, wire.UpgradeExtension)
	}
	return wanted
}

// checkUpgradeRequest fails unless a new instance could replace the build of the one that has its name.
func (in *Instance) checkUpgradeRequest() error {
	switch {
	case in.options.GetLanguage() == "python":
		return in.errorf(yr.ParamInvalid, "only an instance in Go, Java or C++ can be upgraded; use an actor")
	case in.options.GetName() == "" || in.record == nil:
		return in.errorf(yr.ParamInvalid,
			"an upgrade needs a name, a detached lifetime, %s, and small arguments without references", in.restartOption())
	case in.table.opt.RequireRelease != nil:
		return in.table.opt.RequireRelease("the upgrade of an instance", "0.6")
	}
	return nil
}

// join makes a new instance an alias of the one that has its name, after an upgrade if it has asked for that. home is
// nil if that is this node.
func (in *Instance) join(id yr.ID, home *peers.Peer, build []string, first func() *Instance) {
	if !in.wantsUpgrade {
		in.becomeAlias(first(), build)
		return
	}
	in.setState(yr.StateNew, "instance "+id.String()+", which has its name, is being upgraded")
	next := proto.CloneOf(in.record)
	next.Create.InstanceId = id[:]
	done := func(err error) {
		switch {
		case in.state != yr.StateNew:
		case err != nil:
			in.record = nil // it was never stored
			in.fail(yr.StateFatal, yr.E("upgrade "+in.label(), yr.CodeOf(err), "%s", yr.Reason(err)))
		default:
			in.becomeAlias(first(), nil)
		}
	}
	if home == nil {
		in.table.Upgrade(next, done)
		return
	}
	response := &wirepb.HandedOver{}
	home.Request(wire.HandOver, &wirepb.HandOver{Upgrade: next}, response, func(err error) {
		if code := yr.Code(response.GetCode()); err == nil && code != yr.OK {
			err = yr.E("upgrade", code, "%s", response.GetReason())
		}
		done(err)
	})
}

// Upgrade gives an instance whose home is this node the build of a record, unless it has that build.
func (t *Table) Upgrade(next *wirepb.KeptInstance, done func(error)) {
	id, _ := yr.ParseID(string(next.GetCreate().GetInstanceId()))
	options := next.GetCreate().GetOptions()
	settled := func() bool {
		in := t.instances[id]
		return !t.loop.Recovering() && (in == nil || in.stopping() || in.isUndisturbed())
	}
	t.await(settled, func(isSettled bool) {
		in, build := t.instances[id], uploads(options)
		switch {
		case in == nil || in.stopping() || string(in.job.Tenant) != next.GetJob().GetTenant():
			done(yr.E("upgrade", yr.Unavailable, "it has ended or moved meanwhile; try again"))
		case !isSettled:
			done(yr.E("upgrade", yr.Unavailable, "it is not running now; see `yr why %s`", id))
		case len(build) > 0 && slices.Equal(build, uploads(in.options)):
			done(nil)
		case in.record == nil || in.constructor == nil || in.options.GetLanguage() != options.GetLanguage():
			done(yr.E("upgrade", yr.ParamInvalid, "it was created in another language, or could not start again on another node;"+
				" only a detached instance with %s and small arguments can be upgraded", in.restartOption()))
		default:
			in.beginUpgrade(&upgrade{next: next, done: done, old: in.worker})
		}
	})
}

// isUndisturbed reports whether the instance runs, and is neither being moved nor upgraded.
func (in *Instance) isUndisturbed() bool {
	return in.state == yr.StateRunning && in.upgrade == nil && in.move.next == nil && !in.move.inFlight && !in.readsRecord
}

// await calls then when a condition holds, or with false after upgradeWait.
func (t *Table) await(condition func() bool, then func(holds bool)) {
	var check func()
	limit := t.loop.Now().Add(upgradeWait)
	check = func() {
		if holds := condition(); holds || t.loop.Now().After(limit) {
			then(holds)
		} else {
			t.loop.After(loop.TickBusy, check)
		}
	}
	check()
}

func (in *Instance) beginUpgrade(u *upgrade) {
	if err := in.table.opt.Capacity.Validate(in.job.Tenant, u.next.GetCreate().GetOptions()); err != nil {
		u.done(err)
		return
	}
	in.upgrade = u
	in.awaitStep(func() bool { return u.old.Tasks() == 0 }, "its running calls have not ended", in.saveForUpgrade)
}

// awaitStep continues an upgrade when a condition holds. It gives the upgrade up if the old worker ends before.
func (in *Instance) awaitStep(condition func() bool, late string, next func()) {
	u := in.upgrade
	isLost := func() bool { return in.upgrade != u || in.worker != u.old || in.state != yr.StateRunning }
	in.table.await(func() bool { return isLost() || condition() }, func(holds bool) {
		switch {
		case in.upgrade != u:
		case isLost():
			in.refuseUpgrade(yr.Unavailable, "its worker has ended meanwhile; try again")
		case !holds:
			in.refuseUpgrade(yr.DeadlineExceeded, late+" within "+upgradeWait.String()+"; try again")
		default:
			next()
		}
	})
}

func (in *Instance) saveForUpgrade() {
	u, result := in.upgrade, in.deliverSave()
	in.awaitStep(func() bool { return result.State != store.Pending }, "it has not saved its state", func() {
		switch text := string(result.Value.Bytes); {
		case result.State != store.Failed:
			in.checkNewBuild()
		case !strings.Contains(text, wire.SaveMethod):
			in.refuseUpgrade(yr.ParamInvalid, "its state cannot be saved: "+text)
		default: // A worker of 0.5.0 lacks that method, and saves as it exits.
			in.checkHasSaved(func(obstacle string) {
				switch {
				case in.upgrade != u:
				case obstacle != "":
					in.refuseUpgrade(yr.ParamInvalid, obstacle)
				default:
					in.checkNewBuild()
				}
			})
		}
	})
}

// checkNewBuild stops the old worker if the new build can read the saved state.
func (in *Instance) checkNewBuild() {
	t, u := in.table, in.upgrade
	id, job := t.loop.Tag.NewID(), t.opt.Jobs.Driverless(u.next.GetJob())
	m := proto.CloneOf(u.next.GetCreate())
	m.InstanceId, m.Options = id[:], checkerOptions(m.GetOptions(), in.id)
	checker, err := t.create(nil, id, job, jobs.ReadCode(m), m)
	if err != nil {
		in.refuseUpgrade(yr.CodeOf(err), yr.Reason(err))
		return
	}
	u.checker = checker
	checker.begin()
	hasChecked := func() bool { return checker.state == yr.StateRunning || checker.stopping() }
	in.awaitStep(hasChecked, "no worker of the new build has read its state", func() {
		if checker.stopping() {
			why := cmp.Or(calls.ErrorText(&checker.failure), checker.reason)
			in.refuseUpgrade(yr.Deserialization, "the new build cannot load its state: "+why)
			return
		}
		u.stopped = true
		u.endChecker()
		u.old.Shutdown("it gets a new build", t.opt.Workers.Grace(in.options), true)
	})
}

// checkerOptions keep what chooses the code and the node. The checker reserves no CPU, port or device, because the old
// worker still has them. Its idle timeout ends it if this daemon crashes.
func checkerOptions(o *wirepb.Options, of yr.ID) *wirepb.Options {
	ofNodes := slices.DeleteFunc(o.GetAffinities(), func(rule *wirepb.Affinity) bool {
		return scheduler.Kind(rule.GetKind()) != scheduler.OfNode
	})
	return &wirepb.Options{
		Affinities: ofNodes, RequiredInOrder: o.GetRequiredInOrder(),
		Language: o.GetLanguage(), Function: o.GetFunction(), Handler: o.GetHandler(), Runtime: o.GetRuntime(),
		CodePaths: o.GetCodePaths(), RuntimeEnv: o.GetRuntimeEnv(), EnvVars: o.GetEnvVars(), Namespace: o.GetNamespace(),
		Memory: o.GetMemory(), Detached: true, ScheduleTimeoutMs: -1, IdleTimeoutS: int64(upgradeWait.Seconds()),
		CustomExtensions: map[string]string{wire.CheckStateExtension: of.String()},
	}
}

func (u *upgrade) endChecker() {
	if u.checker != nil {
		u.checker.terminate(yr.InstanceExited, "it has checked the state for an upgrade")
	}
}

// refuseUpgrade lets the instance continue as it is.
func (in *Instance) refuseUpgrade(code yr.Code, why string) {
	in.endUpgrade(yr.E("upgrade", code, "it keeps its build, because %s", why))
	in.dispatch()
}

// endUpgrade responds once the record of the build that runs is stored.
func (in *Instance) endUpgrade(err error) {
	t, u := in.table, in.upgrade
	if u == nil {
		return
	}
	in.upgrade = nil
	in.endMove()
	u.endChecker()
	t.loop.Serial(in.job.Tenant, func(context.Context) { t.loop.Do(func() { u.done(cmp.Or(err, u.failure)) }) })
}

// startNewBuild runs when the old worker has exited.
func (in *Instance) startNewBuild() {
	u := in.upgrade
	u.stopped, u.previous = false, &wirepb.KeptInstance{Create: in.record.GetCreate(), Job: in.record.GetJob()}
	u.spentRestarts = in.restarts - in.moves
	in.startBuild(u.next, 0)
	in.scheduleBy = in.table.loop.Now().Add(upgradeWait)
}

// rollsBack takes the failure of a new build that has not run yet, and reports whether the old one will start instead.
func (in *Instance) rollsBack(v *wire.Value) bool {
	u := in.upgrade
	if u == nil || u.previous == nil || in.record == nil || in.stopping() {
		return false
	}
	if u.failure == nil {
		u.failure = yr.E("upgrade", cmp.Or(v.Code, yr.Internal),
			"it has returned to its build with its saved state, because the new one did not start: %s", calls.ErrorText(v))
	}
	if in.worker == nil {
		in.restoreOldBuild()
	} else {
		in.worker.Stop("its new build did not start")
	}
	return true
}

func (in *Instance) restoreOldBuild() {
	u, previous := in.upgrade, in.upgrade.previous
	u.previous = nil
	in.startBuild(previous, u.spentRestarts)
}

// continuesUpgrade handles the exit of a worker that an upgrade has stopped, and reports whether it is one.
func (in *Instance) continuesUpgrade(w *workers.Worker, e workers.Exit) bool {
	switch u := in.upgrade; {
	case u == nil || in.record == nil:
		return false
	case u.stopped:
		w.Requeue(e.Unanswered)
		in.startNewBuild()
	case u.previous != nil && u.failure != nil:
		in.restoreOldBuild()
	default:
		return false
	}
	return true
}

// startBuild restarts an instance without a worker with the code, the arguments and the options of a record.
func (in *Instance) startBuild(build *wirepb.KeptInstance, spentRestarts uint32) {
	t, m, oldJob, wasOrdered := in.table, build.GetCreate(), in.job, in.options.GetOrdered()
	in.record.Create, in.record.Job = m, build.GetJob()
	in.releaseConstructor()
	in.demand.Cancel()
	in.demand = t.opt.Workers.NewDemand(owner{in})
	in.job = t.opt.Jobs.Driverless(build.GetJob())
	in.job.Add(in.part(), 1)
	oldJob.Add(in.part(), -1)
	oldJob.TryFinish()
	if err := in.define(nil, jobs.ReadCode(m), m); err != nil {
		in.fail(yr.StateFatal, err)
		return
	}
	in.recoverBy, in.scheduleBy, in.enqueued = time.Time{}, time.Time{}, false
	in.countRestart()
	in.moves = in.restarts - spentRestarts
	in.setState(yr.StateScheduling, "it starts with another build")
	if wasOrdered != in.options.GetOrdered() {
		in.transferCalls(in)
	}
	in.constructor.Submit()
}
