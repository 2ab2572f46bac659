// Package calls owns the calls that a node is the home of, from their arrival to their result.
//
// It awaits arguments, applies deadlines, cancellation and retries, and sends results to callers. A call's Target
// decides when and on which worker it runs. All methods need the loop's lock unless they say otherwise.
package calls

import (
	"time"

	"yr/agent/jobs"
	"yr/agent/lineage"
	"yr/agent/loop"
	"yr/agent/objects"
	"yr/agent/peers"
	"yr/pkg/idmap"
	"yr/pkg/telemetry"
	"yr/pkg/telemetry/tracectx"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// DriverCredit and WorkerCredit are the numbers of unfinished calls that a session may have.
const (
	DriverCredit = 32768
	WorkerCredit = 16384
)

// Table is the set of unfinished calls.
type Table struct {
	loop    *loop.Loop
	peers   *peers.Table
	objects *objects.Table
	tracer  *telemetry.Tracer

	calls      idmap.Map[Call]
	byJob      jobLists
	generators map[yr.ID]*Call
	deadlines  deadlines
	backlogs   map[*jobs.Job]backlog
	lineage    *lineage.Calls[Call]
	forwarded  peers.State[forwarded]
	reports    map[yr.ID]*report // during recovery
	finished   *finishedSet
	history    History
	arrivals   uint64 // calls that were added

	argumentBytes uint64 // of the calls' arguments on the heap

	stallSearchedAt time.Time // see unblockReconstructions

	accepted, retries, failures uint64
}

// New returns an empty table. finished is memory that survives a crash of the daemon. It and tracer may be nil.
func New(l *loop.Loop, p *peers.Table, o *objects.Table, tracer *telemetry.Tracer, finished []byte) *Table {
	return &Table{
		loop: l, peers: p, objects: o, tracer: tracer, finished: newFinishedSet(finished), byJob: make(jobLists),
		generators: make(map[yr.ID]*Call), reports: make(map[yr.ID]*report), backlogs: make(map[*jobs.Job]backlog),
		deadlines: deadlines{buckets: make(map[int64]*Call)},
		lineage:   lineage.New[Call](lineageObjects{o}),
		forwarded: peers.NewState(p, func(*peers.Peer) *forwarded { return &forwarded{make(map[yr.ID]*Call)} }),
	}
}

// Len is the number of unfinished calls.
func (t *Table) Len() int { return t.calls.Len() }

// Get returns an unfinished call, or nil.
func (t *Table) Get(id yr.ID) *Call { return t.calls.Get(id) }

// History returns the reasons why recent calls and instances have ended.
func (t *Table) History() *History { return &t.history }

// Accept takes a decoded call whose Job and Target are set. An error is the caller's fault.
//
// hot: once per call.
func (t *Table) Accept(s *Caller, c *Call) error {
	switch {
	case s.Peer != nil:
	case c.ID.Prefix() != s.ID.Prefix():
		return yr.E("call", yr.ParamInvalid, "call %s was not made by this session (%s)", c.ID, s.ID.Prefix())
	case s.unfinished >= 2*DriverCredit:
		return yr.E("call "+c.ID.String(), yr.RateLimited, "%d calls of this session have not ended; it was told to have at most %d", s.unfinished, DriverCredit)
	}
	if known := t.Get(c.ID); known != nil {
		if !c.resent() {
			return yr.E("call "+c.ID.String(), yr.ParamInvalid, "the call is under way already; a session uses an id once")
		}
		known.reattach(s)
		return nil
	}
	if c.resent() && s.replay(c.ID) {
		return nil
	}
	for k := range int(c.returns) {
		if _, err := s.Claim(c.ID.Return(k)); err != nil {
			return err
		}
	}
	if s.Worker != nil {
		if parent, serial := s.Worker.Current(); parent != nil {
			c.depth = parent.depth + 1
			if serial || s.Worker.Tasks() == 1 { // otherwise a recursive cancellation could hit another call's child
				c.parent = parent.ID
			}
		}
	}
	c.caller, c.span = s, t.beginSpan(s, c)
	s.unfinished++
	t.accepted++
	t.add(c)
	if c.resent() && !t.recover(c) && !t.loop.Recovering() && t.finished.has(c.ID) {
		c.resultLost()
	}
	if c.state < Running {
		c.Submit()
	}
	t.considerSpill(s, c)
	return nil
}

func (t *Table) add(c *Call) {
	t.arrivals++
	t.argumentBytes += uint64(len(c.args))
	c.table, c.since, c.arrival = t, t.loop.Now(), t.arrivals
	t.calls.Set(c.ID, c)
	t.byJob.add(c)
	if c.items != nil {
		t.generators[c.ID] = c
	}
	t.deadlines.add(c)
	c.Target.Attach(c)
}

// NewInternal adds a call of the node itself, with one result and no arguments. The target delivers it directly.
func (t *Table) NewInternal(j *jobs.Job, target Target, method string) *Call {
	c := &Call{ID: t.loop.Tag.NewID(), Job: j, Target: target, Method: []byte(method), returns: 1}
	t.add(c)
	return c
}

// NewConstructor returns the call that holds an instance's code and arguments. s is nil for a recovered instance.
func (t *Table) NewConstructor(s *Caller, id yr.ID, j *jobs.Job, target Constructor, code *jobs.Code, m *wirepb.Create) (*Call, error) {
	c := &Call{ID: id, Job: j, Target: target, table: t, caller: s, args: m.GetArgs(), since: t.loop.Now()}
	for _, dep := range m.GetDeps() {
		if len(dep) != yr.IDLen {
			return nil, yr.E("create "+m.GetName(), yr.ParamInvalid, "a dependency of %d bytes is no identifier", len(dep))
		}
		c.deps = append(c.deps, dep...)
	}
	if int(m.GetNvals()) > c.deps.Len() {
		return nil, yr.E("create "+m.GetName(), yr.ParamInvalid, "%d values but %d dependencies", m.GetNvals(), c.deps.Len())
	}
	t.objects.ExpectUnannounced(c.deps)
	c.nvals, c.code = int32(m.GetNvals()), code.Retain() //nolint:gosec // checked above
	if m.GetArgsBlob() {
		c.flags = wire.ArgsBlob
	}
	if s != nil {
		c.span = &span{id: tracectx.Decode(m.GetSpan())}
		c.span = t.beginSpan(s, c)
	}
	return c, nil
}

// Code returns the function or class that the call runs, or nil for a method.
func (c *Call) Code() *jobs.Code { return c.code }

// Release frees the code and the arguments of a call that will not run again.
func (c *Call) Release() {
	held := c.held
	c.state, c.held, c.args = Ended, nil, nil
	c.table.objects.UnholdAll(held)
	c.code.Release()
}

// end removes a call from the table. Its entry at a worker stays until the worker responds or exits.
func (c *Call) end() {
	t, last := c.table, c.state
	t.calls.Delete(c.ID)
	t.byJob.remove(c)
	if c.items != nil {
		delete(t.generators, c.ID)
	}
	t.deadlines.remove(c)
	c.leaveBacklog()
	c.forgetArguments()
	c.Release()
	c.disown()
	c.Target.Detach(c, last)
}

func (c *Call) disown() {
	if c.caller != nil {
		c.caller.unfinished--
		c.caller = nil
	}
}

// Requeue returns a running call to its target without spending a retry.
func (c *Call) Requeue() {
	if c.cancelled {
		c.failCancelled()
		return
	}
	if c.cannotRepeat() {
		c.Failf(yr.WorkerLost, "its worker ended after it had given %d items; a second run would repeat them (see retry_items)", c.items.given)
		return
	}
	c.state, c.worker, c.delivery = Waiting, nil, 0
	c.Target.Requeue(c)
}

// Retry requeues a running call if it has retries left.
func (c *Call) Retry() bool {
	if !c.spendRetry() {
		return false
	}
	c.Requeue()
	return true
}

func (c *Call) spendRetry() bool {
	if c.retries == 0 || c.cannotRepeat() {
		return false
	}
	c.retries--
	c.attempt++
	c.table.retries++
	return true
}

// CountLostAttempt records that a method's call was interrupted by a crash, and returns how often it has been started.
func (c *Call) CountLostAttempt() uint32 {
	c.attempt++
	return c.attempt
}

// CallerGone leaves the calls of an ended session without a caller, and stops its generators.
func (t *Table) CallerGone(s *Caller) {
	s.gone = true
	if s.Peer == nil {
		t.finished.drop(s.ID.Prefix())
	}
	if s.unfinished == 0 {
		return
	}
	for _, c := range t.generators {
		if c.caller == s {
			c.abandon()
		}
	}
}

// EndJob fails the calls of a job. A running method ends with its instance.
func (t *Table) EndJob(j *jobs.Job, reason string) {
	cause := yr.E("job "+string(j.ID), yr.ScheduleCancelled, "%s", reason)
	for _, c := range t.byJob.of(j) {
		if c.state == Ended || c.Target.Detached() || c.state == Running && !c.stateless {
			continue
		}
		if c.state == Running {
			c.disown()
		}
		c.Fail(cause)
	}
}
