package workers

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	"yr/agent/calls"
	"yr/agent/capacity"
	"yr/agent/dispatch"
	"yr/agent/groups"
	"yr/agent/jobs"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// A worker whose first call has taken at least costlyStart, as with large imports, stays warmFactor times as long.
const costlyStart, warmFactor = 500 * time.Millisecond, 100

// function is code with options. It is the calls.Target of stateless calls.
type function struct {
	number      uint32 // in TASK frames; unique on this node
	code        *jobs.Code
	name        string
	initializer []byte
	retries     uint32
	invalid     error // why no call can run
	pool        *pool
	estimate    time.Duration // the moving average of a call's duration; 0: unknown
}

// Define returns the target for calls of a function. If invalid is not nil, they fail with that error.
func (t *Table) Define(j *jobs.Job, code *jobs.Code, m *wirepb.Function, invalid error) calls.Target {
	t.function++
	return &function{
		number: t.function, code: code, name: cmp.Or(m.GetName(), code.Name), initializer: m.GetInitializer(),
		retries: m.GetOptions().GetRetryTimes(), invalid: invalid, pool: t.newPool(j, m.GetOptions()),
	}
}

func (f *function) Attach(c *calls.Call)        { c.BindFunction(f.code, f.retries) }
func (f *function) Submit(*calls.Call) bool     { return false }
func (f *function) Detached() bool              { return false }
func (f *function) CallName(*calls.Call) string { return f.name }

// hot: once per call.
func (f *function) Ready(c *calls.Call) {
	if f.invalid != nil {
		c.Fail(f.invalid)
		return
	}
	f.pool = f.pool.activate()
	c.MarkQueued()
	f.pool.queue.Push(c)
	f.pool.dispatch()
}

func (f *function) Requeue(c *calls.Call) {
	f.pool = f.pool.activate()
	c.MarkQueued()
	f.pool.queue.PutBack(c)
	f.pool.table.opt.Capacity.Changed()
}

func (f *function) Withdraw(c *calls.Call) {
	if c.State() == calls.Queued {
		f.pool.queue.Remove(c)
	}
}

func (f *function) Detach(c *calls.Call, last calls.State) {
	if last == calls.Queued {
		f.pool.queue.Dropped(c)
	}
}

func (f *function) WaitReason() string {
	for _, w := range f.pool.starting {
		if w.waitsFor != "" {
			return w.waitsFor
		}
	}
	return cmp.Or(f.pool.reason, "all workers are busy")
}

// poolKey is equal for functions that may share workers.
type poolKey struct {
	job     *jobs.Job
	options string
}

// keyOf uses all options except those that cannot affect a pool worker, so a new option separates pools by default.
func keyOf(j *jobs.Job, o *wirepb.Options) poolKey {
	o = proto.CloneOf(cmp.Or(o, &wirepb.Options{}))
	o.Language, o.RetryTimes = j.LanguageOf(o), 0
	// These apply only to instances.
	o.Name, o.Namespace, o.Group, o.Ordered, o.GetIfExists = "", "", "", false, false
	o.RecoverRetryTimes, o.RecoverTimeoutMs, o.ScheduleTimeoutMs, o.GraceMs, o.IdleTimeoutS = 0, 0, 0, 0, 0
	return poolKey{j, wire.Canonical(o)}
}

// pools is the active pools: those that have workers or queued calls.
type pools map[poolKey]*pool

func (all pools) Waiting() (n int) {
	for _, p := range all {
		n += p.queue.Len()
	}
	return n
}

func (all pools) Schedule() {
	var waiting []*pool
	for _, p := range all {
		p.stalled = false
		if p.queue.Len() > 0 {
			waiting = append(waiting, p)
		}
	}
	slices.SortFunc(waiting, func(a, b *pool) int { return cmp.Compare(b.priority(), a.priority()) })
	for _, p := range waiting {
		p.dispatch()
	}
}

// FailGroup fails the calls that wait for workers in a resource group.
func (t *Table) FailGroup(group groups.Key, cause error) {
	for key, p := range t.pools {
		if p.options.GetResourceGroup() == group.Name && key.job.Tenant == group.Tenant {
			p.failQueue(cause)
		}
	}
}

// pool is the workers with one key, and the calls that wait for them.
type pool struct {
	table   *Table
	key     poolKey
	options *wirepb.Options
	need    yr.Resources

	active   bool
	queue    dispatch.Queue[*calls.Call]
	starting []*Worker
	workers  []*Worker // connected, and not being stopped
	last     *Worker   // got the last call
	demand   Demand
	reason   string // why calls wait
	stalled  bool   // it could not grow, and nothing has changed since
}

func (t *Table) newPool(j *jobs.Job, o *wirepb.Options) *pool {
	return &pool{table: t, key: keyOf(j, o), options: o, need: capacity.NeedOf(o)}
}

// activate returns the active pool with the key of p, which becomes that pool if there is none.
func (p *pool) activate() *pool {
	if p.active {
		return p
	}
	if other := p.table.pools[p.key]; other != nil {
		return other
	}
	p.active, p.table.pools[p.key] = true, p
	return p
}

// retire deactivates an unused pool, and reports whether it did.
func (p *pool) retire() bool {
	if p.queue.Len()+len(p.starting)+len(p.workers) == 0 && p.demand.BackingOff(p.table.loop.Now()) == nil {
		p.active, p.queue = false, dispatch.Queue[*calls.Call]{}
	}
	return !p.active
}

func (p *pool) priority() int { return p.table.opt.Capacity.Priority(p.options) }

func estimateOf(c *calls.Call) time.Duration { return c.Target.(*function).estimate }

// dispatch gives queued calls to workers, and starts workers for the rest.
//
// hot: once per call.
func (p *pool) dispatch() {
	if p.table.loop.Recovering() {
		return
	}
	for c := p.queue.Peek(); c != nil; c = p.queue.Peek() {
		w := dispatch.Pick(p.workers, p.last, estimateOf(c), p.table.loop.Now())
		if w == nil {
			p.grow(estimateOf(c))
			return
		}
		p.last = w
		p.queue.Pop(c)
		if w.CanRead(c) {
			w.Deliver(c, estimateOf(c))
		}
	}
}

func (p *pool) grow(estimate time.Duration) {
	if p.stalled {
		return
	}
	p.stalled = true
	if err := p.demand.BackingOff(p.table.loop.Now()); err != nil {
		p.reason = "workers could not be started, trying again: " + err.Error()
		return
	}
	j, wanted := p.key.job, dispatch.Wanted(p.queue.Len(), max(1, int(p.options.GetConcurrency())), estimate)
	for len(p.starting) < wanted {
		if limit := int(p.options.GetMaxInstances()); limit > 0 && len(p.starting)+len(p.workers) >= limit {
			p.reason = fmt.Sprintf("all %d workers that max_instances allows are busy", limit)
			return
		}
		if j.MaxWorkers > 0 && j.Count(jobs.Worker) >= j.MaxWorkers {
			p.reason = fmt.Sprintf("all %d workers that max_task_instance_num allows are busy", j.MaxWorkers)
			return
		}
		if !p.table.Place(p, &p.demand) {
			return
		}
	}
	p.stalled = false
}

func (p *pool) failQueue(cause error) {
	for c := p.queue.Peek(); c != nil; c = p.queue.Peek() {
		c.Fail(cause)
	}
	p.stalled = false
}

func (p *pool) remove(w *Worker) {
	p.workers = without(p.workers, w)
	if p.last == w {
		p.last = nil
	}
}

func without(list []*Worker, w *Worker) []*Worker {
	return slices.DeleteFunc(list, func(other *Worker) bool { return other == w })
}

func (p *pool) log(w *Worker) {
	if log := p.table.opt.Log; log != nil {
		log.Add(w.ID, w.Job.ID)
	}
}

func (p *pool) unlog(w *Worker) {
	if log := p.table.opt.Log; log != nil && w.joined {
		log.Remove(w.ID, w.Job.ID)
	}
}

// A pool is a Requester.

func (p *pool) NewWorker() *Worker       { return p.table.NewWorker(p, p.key.job, p.options, p.need) }
func (p *pool) SetWaitReason(why string) { p.reason = why }

func (p *pool) WantsWorker() (*calls.Caller, bool) {
	if c := p.queue.Peek(); c != nil {
		return c.Caller(), true
	}
	return nil, false
}

func (p *pool) WorkerPlaced(w *Worker) {
	p.starting, p.reason = append(p.starting, w), "a worker is starting"
}

func (p *pool) Unschedulable(cause error) {
	if yr.CodeOf(cause) != yr.ScheduleCancelled {
		p.failQueue(cause)
	}
}

// A pool is an Owner.

func (p *pool) WorkerWaits(string) {}

func (p *pool) WorkerConnected(w *Worker) {
	p.starting = without(p.starting, w)
	p.demand.Succeeded()
	p.WorkerResumed(w)
}

func (p *pool) WorkerResumed(w *Worker) {
	p = p.activate()
	w.owner, p.workers = p, append(without(p.workers, w), w)
	p.log(w)
	p.dispatch()
}

func (p *pool) WorkerAnswered(w *Worker, each time.Duration) {
	if f, ok := w.lastTarget.(*function); ok {
		f.estimate = dispatch.Average(f.estimate, each)
	}
	switch {
	case w.retiring && w.idle():
		w.Stop("it ran a function that raised, or its node is being drained")
	case p.queue.Len() > 0:
		p.dispatch()
	case w.idle():
		p.table.offerIdle()
	}
}

func (p *pool) WorkerTick(w *Worker) {
	switch limit := max(w.idleTimeout, w.Job.Recycle); {
	case w.Blocked():
	case w.IdleFor() >= limit && w.Open() && len(p.workers) > int(p.options.GetMinInstances()):
		w.Stop(fmt.Sprintf("it was idle for %s", limit.Round(time.Millisecond)))
	case w.load.Stuck(p.table.loop.Now()):
		w.recall()
	}
}

func (p *pool) WorkerRefused(w *Worker, cause error) {
	p.starting, p.reason = without(p.starting, w), yr.Reason(cause)
	if yr.CodeOf(cause) != yr.ResourceNotEnough {
		p.startFailed(w, cause)
	}
}

func (p *pool) WorkerExited(w *Worker, e Exit) {
	p.unlog(w)
	p.remove(w)
	if !e.Connected {
		p.starting = without(p.starting, w)
		p.startFailed(w, w.StartError("start worker", "it", e))
	}
	preempted := e.Code == yr.InstanceEvicted && p.options.GetPreemptible()
	for _, c := range slices.Backward(e.Unanswered) {
		if c.RunsOn(w) && (preempted || e.known && c.Delivery() > e.started) {
			c.Requeue()
		} else {
			w.failLost(c, e)
		}
	}
}

func (p *pool) startFailed(w *Worker, cause error) {
	if w.ending == "" && p.demand.Failed(p.table.loop.Now(), cause) {
		p.failQueue(cause)
	}
}

// chooseIdleTimeout runs at a worker's first result. Only a local worker outside a resource group stays longer,
// because only that one is sure to be stopped when others need its resources.
func (w *Worker) chooseIdleTimeout() time.Duration {
	cost := w.table.loop.Since(w.idleSince)
	if cost < costlyStart || w.Job.Recycle != jobs.DefaultRecycle || w.Host() != nil || w.InGroup() {
		return w.Job.Recycle
	}
	var used unix.Timespec
	clock := ^int32(w.pid)<<3 | 2 //nolint:gosec // clock_getcpuclockid(3); a pid has 22 bits
	if unix.ClockGettime(clock, &used) == nil {
		cost = min(cost, time.Duration(used.Nano())) // sleeping is not costly
	}
	if cost < costlyStart {
		return w.Job.Recycle
	}
	return min(warmFactor*cost, jobs.MaxRecycle)
}
