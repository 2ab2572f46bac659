package calls

import (
	"yr/agent/jobs"
	"yr/agent/objects"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// After a restart of the daemon, callers resend their unfinished calls, and workers report what they run
// and repeat their last results. They come back in any order, so a report waits here for its call.

// report is what is known about a call that was not resent yet.
type report struct {
	worker Worker
	result *outcome
	items  []outcome
	taken  uint64

	workerExited bool // a worker has ended since it reported that it runs the call
}

// outcome is a result or an item.
type outcome struct {
	index  uint64
	values []wire.Value
	maker  *objects.Client
}

func (c *Call) resent() bool { return c.flags&wire.Resent != 0 }

// BeginRecovery reads which calls the previous daemon has finished.
func (t *Table) BeginRecovery() { t.finished.load() }

// ReportFinished takes a call that a worker has finished, and whose result it may no longer have.
func (t *Table) ReportFinished(id yr.ID) { t.finished.add(&id) }

// FailLostResults decides about the resent calls that have finished, and whose result nobody has repeated. It runs just
// before recovery ends, because afterwards the failure of one call would let an instance start the next.
func (t *Table) FailLostResults() {
	for c := range t.calls.Values() {
		if c.state < Running && c.resent() && t.finished.has(c.ID) {
			c.resultLost()
		}
	}
}

// resultLost fails a resent call that has finished before, unless it has a retry left.
func (c *Call) resultLost() {
	if !c.spendRetry() {
		option := c.Job.OptionName("retry_times")
		c.Failf(yr.Communication,
			"it has finished, but a daemon was restarted before the result was read, and no copy is left; set %s if it may run twice", option)
	}
}

func (t *Table) reportOf(id yr.ID) *report {
	if t.reports[id] == nil {
		t.reports[id] = &report{}
	}
	return t.reports[id]
}

// recover applies the reports about a resent call. It returns false if the call may never have started.
func (t *Table) recover(c *Call) bool {
	r := t.reports[c.ID]
	if r == nil {
		return false
	}
	delete(t.reports, c.ID)
	if c.items != nil {
		c.items.given = max(c.items.given, r.taken)
		c.items.next = c.items.given
		c.items.taken = max(c.items.taken, r.taken)
		for _, item := range r.items {
			c.yield(item.index, &item.values[0], item.maker)
		}
	}
	switch {
	case r.result != nil:
		c.Complete(r.result.values, r.result.maker)
	case r.worker != nil:
		c.held = t.objects.HoldAll(c.deps)
		c.adopt(r.worker)
	case r.workerExited && !c.spendRetry():
		c.Failf(yr.WorkerLost, "its worker ended while it ran, just after a restart of the node's daemon; "+
			"set %s if it may run twice", c.RetryOption())
	}
	return c.state >= Running
}

func (c *Call) adopt(w Worker) {
	c.stopWaiting() // the worker has the arguments, even if this daemon has not found them yet
	c.MarkRunning(w, 0)
	w.Adopt(c)
	c.ResendTaken() // a generator may wait for a report that was lost with the daemon
}

// ReportRunning takes a call that a worker has run since before the restart.
func (t *Table) ReportRunning(id yr.ID, w Worker) {
	if c := t.Get(id); c != nil && c.state != Running {
		c.Target.Withdraw(c)
		c.adopt(w)
	} else {
		t.reportOf(id).worker = w
	}
}

// ReportExited takes the end of a worker, so that it is not given the calls that it has reported.
func (t *Table) ReportExited(w Worker) {
	for _, r := range t.reports {
		if r.worker == w {
			r.worker, r.workerExited = nil, true
		}
	}
}

// ReportResult takes a result that a worker repeats after the restart.
func (t *Table) ReportResult(id yr.ID, values []wire.Value, maker *objects.Client) {
	t.reportOf(id).result = &outcome{values: t.objects.CloneReported(values...), maker: maker}
	if c := t.Get(id); c != nil && c.state != Running {
		t.recover(c)
	}
}

// EndRecovery decides about the resent calls that no worker has reported. lost names, for each job, a worker that did
// not come back. Any such call of that job may have run there, so it spends a retry or fails.
func (t *Table) EndRecovery(lost map[yr.Job]yr.ID) {
	clear(t.reports)
	for c := range t.calls.Values() {
		switch worker, unknown := lost[c.Job.ID]; {
		case c.state == Running:
		case c.hasYielded() && c.items.retry && c.reruns() > 0:
		case c.hasYielded():
			c.Failf(yr.WorkerLost, "its worker was lost after it had given %d items; a second run would repeat them", c.items.given)
		case !c.resent() || t.finished.has(c.ID):
		case unknown && c.stateless && !c.spendRetry():
			option := c.Job.OptionName("retry_times")
			c.Failf(yr.Communication,
				"it may or may not have run: the node's daemon was restarted, and worker %s was lost meanwhile; set %s if it may run twice", worker, option)
		}
	}
}

// reattach gives an unfinished call to the session that has resent it.
func (c *Call) reattach(s *Caller) {
	if c.caller != s {
		c.caller = s
		s.unfinished++
	}
	if c.items != nil {
		s.replay(c.ID)
	}
	if c.peer != nil {
		c.sendToPeer(wire.Resent)
	}
}

// replay repeats the result and the items that a restarted peer was sent for a call.
func (s *Caller) replay(call yr.ID) (found bool) {
	for id, frame := range s.sent.All {
		if id == call {
			s.SendEncoded(frame)
			found = true
		}
	}
	return found
}

// The limits of a Replay are those of a worker's own buffer of results.
const (
	maxReplayFrames = 4096
	maxReplayBytes  = 1 << 20
)

// Replay keeps the last results and items that were sent to a peer, in case its daemon crashes before it passes them on.
type Replay struct {
	frames []sentFrame
	bytes  int
}

type sentFrame struct {
	call  yr.ID
	frame []byte
}

// Add keeps a frame, which must not change afterwards.
//
// hot: once per result that goes to another node.
func (r *Replay) Add(call yr.ID, frame []byte) {
	r.frames = append(r.frames, sentFrame{call, frame})
	r.bytes += len(frame)
	for len(r.frames) > maxReplayFrames || r.bytes > maxReplayBytes {
		r.bytes -= len(r.frames[0].frame)
		r.frames[0] = sentFrame{}
		r.frames = r.frames[1:]
	}
}

// All yields the calls and their frames in order.
func (r *Replay) All(yield func(yr.ID, []byte) bool) {
	for _, sent := range r.frames {
		if !yield(sent.call, sent.frame) {
			return
		}
	}
}

// SaveArguments has the code and the arguments of a constructor survive a crash of the daemon, as far as they have values.
func (c *Call) SaveArguments() {
	c.table.objects.Save(c.deps)
	if !c.code.Object.IsZero() {
		c.table.objects.Save(c.code.Object[:])
	}
}

// RecoverConstructor rebuilds a constructor that has run, for the restarts of its instance. m is what the worker has kept.
// It returns nil if that is malformed.
func (t *Table) RecoverConstructor(id yr.ID, j *jobs.Job, target Constructor, m *wirepb.Create) *Call {
	t.objects.ExpectAll(m.GetCodeObject())
	code, err := j.RetainCode(m)
	if err != nil {
		return nil
	}
	defer code.Release()
	c, err := t.NewConstructor(nil, id, j, target, code, m)
	if err != nil {
		return nil
	}
	t.objects.ExpectAll(c.deps)
	c.held = t.objects.HoldAll(c.deps)
	return c
}
