package instances

import (
	"cmp"
	"context"
	"slices"
	"time"

	"yr/agent/workers"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// After a restart of the daemon, instances are rebuilt from what their workers report.

// HasWorker implements workers.Instances.
func (t *Table) HasWorker(id yr.ID) bool {
	return t.instances[id] != nil && t.instances[id].worker != nil
}

// Recover implements workers.Instances. A BIND or a resent CREATE may have added the instance already.
func (t *Table) Recover(w *workers.Worker, m *wirepb.Create, stage workers.Stage) workers.InstanceOwner {
	in := cmp.Or(t.instances[w.Instance], t.newInstance(w.Instance, w.Job))
	placeholder := in.options == nil
	t.remove(in)
	in.describe(w.Options, m)
	in.job, in.worker, in.lastWorker, in.encoded, in.restarts = w.Job, w, w.ID, w.Create, w.Restarts
	in.unconstructed, in.scheduleBy = stage == workers.Unconstructed, time.Time{}
	t.add(in)
	if !in.options.GetEndWithHandles() { // The previous daemon may have known of an uncounted handle.
		in.AddUncountedHandle()
	}
	if in.constructor == nil && in.restartable() && (len(m.GetCode())+len(m.GetCodeObject()) > 0 || m.GetSymbol() != nil) {
		in.constructor = t.opt.Calls.RecoverConstructor(in.id, in.job, constructor{mailbox{in}}, m)
	}
	if in.options.GetName() != "" {
		t.named[in.nameKey()] = in
	}
	if stage == workers.Constructed {
		in.setState(yr.StateRunning, "")
		if !in.restartable() {
			in.releaseConstructor()
		}
	} else {
		in.setState(yr.StateCreating, "its constructor is running")
	}
	if placeholder { // only now is it known whether its calls are ordered
		in.transferCalls(in)
	}
	if in.durable() {
		in.recoverRecord(m)
	}
	in.notifyWatchers()
	return owner{in}
}

// recoverRecord reads the instance's record. The crash may have come before it was written, and the masters may be
// restarting too. m is what its worker has kept.
func (in *Instance) recoverRecord(m *wirepb.Create) {
	t := in.table
	in.readsRecord = true
	t.loop.Serial(in.job.Tenant, func(ctx context.Context) {
		record, err := t.readRecord(ctx, in.id)
		t.loop.Do(func() {
			in.readsRecord = err != nil
			switch {
			case in.state.Ended():
			case err != nil:
				t.loop.After(recordInterval, func() { in.recoverRecord(m) })
			case record == nil, yr.Node(record.GetNode()) == t.loop.Node && in.hasOtherBuildThan(record):
				in.rewriteRecord(m)
			case yr.Node(record.GetNode()) == t.loop.Node:
				in.record, in.stored = record, true
			default: // this node was declared dead before its daemon was back
				in.yieldToSuccessor()
			}
			for s := range in.watchers {
				if s.Peer != nil && in.record != nil { // its proxy was told that the instance has no record
					in.sendState(s)
				}
			}
		})
	})
}

// hasOtherBuildThan reports whether the daemon has crashed between the start of a new build and its record.
func (in *Instance) hasOtherBuildThan(record *wirepb.KeptInstance) bool {
	stored := record.GetCreate().GetOptions()
	return stored.GetFunction() != in.options.GetFunction() || !slices.Equal(uploads(stored), uploads(in.options))
}

func (in *Instance) rewriteRecord(m *wirepb.Create) {
	hasCode := len(m.GetCode()) > 0 || m.GetSymbol() != nil
	if in.record == nil && in.constructor != nil && hasCode && !in.stopping() {
		in.prepareRecord(m)
	}
	if in.state == yr.StateRunning { // otherwise the end of its constructor writes it
		in.writeRecord("")
	}
}

func (o owner) WorkerAnnounced() { o.in.resumeConstruction() }

func (o owner) WorkerResumed(w *workers.Worker) {
	if in := o.in; w.Host() != nil && in.state == yr.StateCreating && !w.Constructing() && in.constructor != nil {
		in.construct() // the first one was lost with the host's daemon
	} else {
		in.dispatch()
	}
}

// resumeConstruction sends the constructor to a recovered worker that never got it.
func (in *Instance) resumeConstruction() {
	switch {
	case !in.unconstructed || in.state != yr.StateCreating:
	case in.constructor == nil || !in.constructor.HasArguments():
		in.failUnconstructed()
	case in.worker.Connected(): // otherwise when it connects
		in.construct()
	}
	in.unconstructed = false
}

func (in *Instance) failUnconstructed() {
	in.fail(yr.StateFatal, yr.E("create "+in.class, yr.InstanceExited, "the node's daemon was restarted before its constructor had begun; create it again"))
}

// EndRecovery fails the instances whose worker has not come back, and resumes the others.
func (t *Table) EndRecovery() {
	for _, in := range t.instances {
		if in.worker != nil && in.worker.Host() != nil {
			in.resumeConstruction()
		}
		if in.state == yr.StateSuspend {
			// Only its ID is known. If it has a record, it lives elsewhere or will be revived, and needs its saved state.
			in.yielded = t.opt.Records != nil
			in.fail(yr.StateFatal, in.errorf(yr.InstanceExited, "it was lost when the node's daemon was restarted"))
		}
		in.dispatch()
	}
	for _, in := range t.named { // this node may have been declared dead meanwhile
		if in.name.record == nil && in.state == yr.StateRunning {
			in.renewName()
		}
	}
}
