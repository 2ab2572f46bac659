package workers

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"math"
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
	serial      uint64 // unique on this node
	code        *jobs.Code
	name        string
	initializer []byte
	retries     uint32
	forWorkers  *wirepb.Options // which errors are retryable, and the memory; these differ between the functions of a worker
	invalid     error           // why no call can run
	pool        *pool
	producer    bool             // its last result was large
	duration    dispatch.Average // of a call
}

// Define returns the target for calls of a function. If invalid is not nil, they fail with that error.
func (t *Table) Define(j *jobs.Job, code *jobs.Code, m *wirepb.Function, invalid error) calls.Target {
	t.function++
	f := &function{
		serial: t.function, code: code, name: cmp.Or(m.GetName(), code.Name), initializer: m.GetInitializer(),
		retries: m.GetOptions().GetRetryTimes(), invalid: invalid, pool: t.newPool(j, m.GetOptions()),
	}
	o := m.GetOptions()
	f.forWorkers = &wirepb.Options{SelectiveRetries: o.GetSelectiveRetries(), RetryExceptions: o.GetRetryExceptions(), Memory: o.GetMemory()}
	return f
}

func (f *function) Attach(c *calls.Call)        { c.BindFunction(f.code, f.retries) }
func (f *function) Submit(*calls.Call) bool     { return false }
func (f *function) Detached() bool              { return f.pool.claim.Options.GetDetached() }
func (f *function) CallName(*calls.Call) string { return f.name }

// hot: once per call.
func (f *function) Ready(c *calls.Call) {
	if f.invalid != nil {
		c.Fail(f.invalid)
		return
	}
	f.pool = f.pool.activate()
	c.MarkQueued()
	if f.pool.fetching[c] { // it has waited in the queue already
		f.pool.queue.PutBack(c)
	} else {
		f.pool.enterQueue(c).Push(c)
	}
	f.pool.dispatch()
}

func (f *function) Requeue(c *calls.Call) {
	f.pool = f.pool.activate()
	c.MarkQueued()
	f.pool.enterQueue(c).PutBack(c)
	f.pool.wake()
}

func (f *function) Withdraw(c *calls.Call) {
	if c.State() == calls.Queued {
		f.pool.leaveQueue(c).Remove(c)
	}
}

func (f *function) Detach(c *calls.Call, last calls.State) {
	delete(f.pool.fetching, c)
	if last == calls.Queued {
		f.pool.leaveQueue(c).Dropped(c)
	}
}

func (f *function) WaitReason() string {
	for _, w := range f.pool.starting {
		if w.waitsFor != "" {
			return w.waitsFor
		}
	}
	switch left, option, value := f.pool.limit(); {
	case f.pool.table.throttled[f.pool]:
		return "it is held back until other calls have read the large results that wait for them, or small results have found room"
	case len(f.pool.starting) > 0:
		return cmp.Or(f.pool.demand.Reason(), "a worker is starting")
	case left <= 0:
		return fmt.Sprintf("all %d workers that %s allows are busy%s", value, option, f.pool.occupiedBy(f))
	case f.pool.queue.Len() == 0 && len(f.pool.locality.waiting) > 0:
		return cmp.Or(f.pool.demand.Reason(), "it waits for a worker on the node that has its large arguments")
	}
	return cmp.Or(f.pool.demand.Reason(), "all workers are busy")
}

// occupiedBy names a running call for the reason why the calls of f wait, or returns "". The caller may not know that
// other functions share the pool's workers.
func (p *pool) occupiedBy(f *function) string {
	for _, w := range p.workers {
		switch c, _ := w.Current(); {
		case c == nil:
		case c.Name() == f.name:
			return "; one runs call " + c.ID.String()
		default:
			return fmt.Sprintf("; one runs call %s of %s, because functions with equal options share workers", c.ID, c.Name())
		}
	}
	return ""
}

// poolKey is equal for functions that may share workers.
type poolKey struct {
	job     *jobs.Job
	options string // a hash
}

// keyOf uses all options except those that cannot affect a pool worker, so a new option separates pools by default.
func keyOf(j *jobs.Job, o *wirepb.Options) poolKey {
	o = proto.CloneOf(cmp.Or(o, &wirepb.Options{}))
	o.Language, o.RetryTimes = j.LanguageOf(o), 0
	o.SelectiveRetries, o.RetryExceptions = false, nil
	// These apply only to instances.
	o.Name, o.Namespace, o.Group, o.Ordered, o.GetIfExists = "", "", "", false, false
	o.RecoverRetryTimes, o.RecoverTimeoutMs, o.ScheduleTimeoutMs, o.GraceMs, o.IdleTimeoutS = 0, 0, 0, 0, 0
	hash := sha256.Sum256([]byte(wire.Canonical(o)))
	return poolKey{j, string(hash[:])}
}

// FailGroup fails the calls that wait for workers in a resource group.
func (t *Table) FailGroup(group groups.Key, cause error) {
	for key, p := range t.pools {
		if p.claim.Options.GetResourceGroup() == group.Name && key.job.Tenant == group.Tenant {
			p.failQueue(cause)
		}
	}
}

// pool is the workers with one key, and the calls that wait for them.
type pool struct {
	table  *Table
	key    poolKey
	family poolKey        // see familyOf
	claim  capacity.Claim // of each worker

	active      bool
	hasSiblings bool // another pool of its family was active at some time
	queue       dispatch.Queue[*calls.Call]
	locality    locality // further queued calls
	starting    []*Worker
	workers     []*Worker                             // connected, and not being stopped
	byNode      map[yr.Node][]*Worker                 // the same
	picker      dispatch.Picker[*calls.Call, *Worker] // the same
	backlogged  bool                                  // it is in ticks.backlogged
	last        *Worker                               // got the last call
	demand      *Demand
	fetching    map[*calls.Call]bool // undelivered calls whose arguments this node fetches, or has fetched, from peers

	progressed bool      // a worker has got a call since stalled last looked
	progressAt time.Time // when stalled last found that
}

func (t *Table) newPool(j *jobs.Job, o *wirepb.Options) *pool {
	p := &pool{table: t, key: keyOf(j, o), family: familyOf(j, o), fetching: make(map[*calls.Call]bool)}
	p.byNode = make(map[yr.Node][]*Worker)
	p.claim, p.demand = capacity.NewClaim(j.Owner(o, p.key.options), o), t.NewDemand(p)
	return p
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
	p.meetSiblings()
	return p
}

// retire deactivates an unused pool, and reports whether it did.
func (p *pool) retire() bool {
	if p.queued()+len(p.starting)+len(p.workers) == 0 && !p.demand.backingOff {
		p.demand.Cancel()
		p.leaveFamily()
		p.active, p.queue = false, dispatch.Queue[*calls.Call]{}
	}
	return !p.active
}

func (p *pool) queued() int { return p.queue.Len() + len(p.locality.waiting) }

func functionOf(c *calls.Call) *function { return c.Target.(*function) }

// dispatch gives queued calls to workers, and starts workers for the rest.
//
// hot: once per call.
func (p *pool) dispatch() {
	if p.table.loop.Recovering() {
		return
	}
	if len(p.locality.waiting) == 0 {
		p.dispatchQueue()
		return
	}
	queues := p.locality.nextQueues()
	if p.queue.Len() > 0 {
		p.dispatchByLocality(queues, p.queue.Peek())
	}
	p.dispatchQueue()
	p.dispatchByLocality(queues, nil)
}

// dispatchQueue serves the calls that prefer no node.
func (p *pool) dispatchQueue() {
	for c := p.queue.Peek(); c != nil; c = p.queue.Peek() {
		f := functionOf(c)
		if f.producer && c.Throttled() || p.table.opt.Objects.HeapIsFull(p.key.job.Tenant) {
			p.throttle()
			return
		}
		estimate := f.duration.Estimate
		if needsNoMemory := !f.producer && c.Dependencies().Len() == 0; needsNoMemory {
			estimate = dispatch.Discounted(estimate, p.queue.Len(), len(p.workers))
		}
		w := p.pick(c, estimate)
		if w == nil {
			if k := &p.table.ticks; !p.backlogged && len(p.workers) > 0 {
				p.backlogged, k.backlogged = true, append(k.backlogged, p)
			}
			p.demand.Raise()
			return
		}
		p.queue.Pop(c)
		p.assign(c, w, estimate)
	}
}

// assign delivers a call that has left its queue, or has its arguments fetched for the worker.
func (p *pool) assign(c *calls.Call, w *Worker, estimate time.Duration) {
	p.last, p.progressed = w, true
	if w.CanRead(c) {
		delete(p.fetching, c)
		w.Deliver(c, estimate)
	} else if w.isLocal() && c.Input().AtPeers {
		p.fetching[c] = true
	}
}

// throttle holds the pool's calls back until the next tick. Meanwhile its workers count as idle.
func (p *pool) throttle() {
	if !p.table.throttled[p] {
		p.table.throttled[p] = true
		for i := 0; i < len(p.workers) && p.table.contended(); i++ {
			if w := p.workers[i]; w.idle() {
				w.offerIdle()
			}
		}
	}
}

// offerIdle does nothing if only the pool itself waits. A stream of short calls would leave and enter the queue in every gap.
func (p *pool) offerIdle(w *Worker) {
	if t := p.table; !p.demand.ticket.Queued() || t.opt.Capacity.Waiting()+t.requests.queue.Len() > 1 {
		w.offerIdle()
	}
}

// wake has the pool dispatch at the end of the critical section.
func (p *pool) wake() {
	p.table.woken[p] = true
	p.table.opt.Capacity.RequestPass()
}

// limit returns how many more workers the pool may have, and the option that sets this limit.
func (p *pool) limit() (left int, option string, value int) {
	left = math.MaxInt
	if most := int(p.claim.Options.GetMaxInstances()); most > 0 {
		left, option, value = most-len(p.starting)-len(p.workers), p.key.job.OptionName("max_instances"), most
	}
	if j := p.key.job; j.MaxWorkers > 0 && j.MaxWorkers-j.Count(jobs.Worker) < left {
		left, option, value = j.MaxWorkers-j.Count(jobs.Worker), j.OptionName("max_task_instance_num"), j.MaxWorkers
	}
	return left, option, value
}

// shrunk renews the demand after the loss of a worker, which changes the pool's rank and the job's number of workers.
func (p *pool) shrunk() {
	p.demand.Cancel()
	p.wake()
	if p.key.job.MaxWorkers == 0 {
		return
	}
	for key, other := range p.table.pools {
		if key.job == p.key.job {
			other.wake()
		}
	}
}

func (p *pool) failQueue(cause error) {
	for c := p.queue.Peek(); c != nil; c = p.queue.Peek() {
		c.Fail(cause)
	}
	for c := range p.locality.waiting {
		c.Fail(cause)
	}
}

func (p *pool) add(w *Worker) {
	p.remove(w)
	node := w.node()
	w.owner, w.member = p, p.picker.Add(w, p.pickerNode(node))
	p.workers, p.byNode[node] = append(p.workers, w), append(p.byNode[node], w)
	p.locality.nodeChanged(node)
	w.Changed()
}

func (p *pool) pickerNode(node yr.Node) yr.Node {
	if node == p.table.loop.Node {
		return dispatch.Local
	}
	return node
}

func (p *pool) remove(w *Worker) {
	if w.member == nil {
		return
	}
	w.member.Remove()
	node := w.node()
	w.member, p.workers, p.byNode[node] = nil, without(p.workers, w), without(p.byNode[node], w)
	if len(p.byNode[node]) == 0 {
		delete(p.byNode, node)
	}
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

func (p *pool) WorkerPlaced(w *Worker) { p.starting = append(p.starting, w) }

func (p *pool) NewWorker() *Worker {
	w := p.table.NewWorker(p, p.key.job, p.claim)
	w.First = len(p.starting)+len(p.workers) == 0
	return w
}

func (p *pool) WantsWorkers() (int, *calls.Caller) {
	count, c := p.locality.overdueCalls()
	if p.queue.Len() > 0 && !p.table.throttled[p] {
		count += p.queue.Len()
		// The deepest call decides, because only a call whose caller waits gets a worker on a full node.
		if first := p.queue.Peek(); !outranks(c, first) {
			c = first
		}
	}
	if c == nil {
		return 0, nil
	}
	// A busy node will probably refuse a worker that was requested only because of its data.
	return p.wanted(c, count, func(w *Worker) bool { return w.onlyOn == "" || w.waitsFor == "" }), c.Caller()
}

// wanted returns how many more workers some queued calls need, beyond the starting workers that are useful to them.
func (p *pool) wanted(first *calls.Call, queued int, useful func(*Worker) bool) int {
	wanted := dispatch.Wanted(queued, max(1, int(p.claim.Options.GetConcurrency())), functionOf(first).duration.Estimate)
	for _, w := range p.starting {
		if useful(w) {
			wanted--
		}
	}
	left, _, _ := p.limit()
	return max(0, min(left, wanted))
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
	if w.Host() != nil && p.demand.Wanted() > 0 {
		p.table.opt.Capacity.DemandNext(&w.Claim)
	}
}

func (p *pool) WorkerResumed(w *Worker) {
	p = p.activate()
	p.add(w)
	p.log(w)
	p.dispatch()
}

func (p *pool) WorkerAnswered(w *Worker, count int, each time.Duration) {
	if f, ok := w.lastTarget.(*function); ok {
		f.producer = w.lastLarge
		f.duration.Add(count, each)
	}
	w.countCall(each)
	p.locality.nodeChanged(w.node())
	if p.hasSiblings && w.idle() && p.maySkipFairShares(w) && p.giveToSibling(w) {
		return
	}
	w.retiring = w.retiring || p.table.opt.Capacity.Yield(&w.Claim)
	switch {
	case w.retiring && w.idle():
		w.Stop("it ran a function that raised, its node is being drained, or other work gets its share")
	case p.queue.Len() > 0:
		p.dispatch()
	case len(p.locality.waiting) > 0:
		p.dispatch()
		if w.idle() { // the calls wait for other nodes
			p.offerIdle(w)
		}
	case w.idle() && p.hasSiblings && p.giveToSibling(w):
	case w.idle():
		p.offerIdle(w)
	}
}

func (p *pool) WorkerTick(w *Worker) {
	w.weighIfComputing()
	limit := max(w.idleTimeout, w.Job.Recycle)
	switch {
	case w.Blocked():
		return
	case w.IdleFor() >= limit && w.Open() && len(p.workers) > int(p.claim.Options.GetMinInstances()):
		w.Stop(fmt.Sprintf("it was idle for %s", limit.Round(time.Millisecond)))
	case w.load.Stuck(p.table.loop.Now()):
		w.recall()
	case p.queue.Len() > 0:
		p.dispatch()
	}
	switch idleFor := w.IdleFor(); {
	case w.load.Len() > 1 && w.load.Concurrency == 1 && w.recalledAt.IsZero():
		w.TickIn(dispatch.MaxQueueDelay - w.load.Running(p.table.loop.Now()))
	case !w.idle():
	case idleFor < limit:
		w.TickIn(limit - idleFor)
	default: // the pool is at its minimum for now
		w.TickIn(max(limit, jobs.DefaultRecycle))
	}
}

func (p *pool) WorkerRefused(w *Worker, cause error) {
	p.starting = without(p.starting, w)
	p.shrunk()
	if w.onlyOn != "" {
		p.queueFor(w.onlyOn).refused(w.waitsFor != "" && yr.CodeOf(cause) == yr.ResourceNotEnough)
		return
	}
	p.demand.refused()
	if yr.CodeOf(cause) != yr.ResourceNotEnough {
		p.startFailed(w, cause)
	}
}

func (p *pool) WorkerExited(w *Worker, e Exit) {
	p.unlog(w)
	p.remove(w)
	p.shrunk()
	if !e.Connected {
		p.starting = without(p.starting, w)
		p.startFailed(w, w.StartError("start worker", "it", e))
	}
	preempted := e.Code == yr.InstanceEvicted && p.claim.Options.GetPreemptible()
	for _, c := range slices.Backward(e.Unanswered) {
		if c.RunsOn(w) && (preempted || e.Unstarted(c)) {
			c.Requeue()
		} else {
			w.failLost(c, e)
		}
	}
}

func (p *pool) startFailed(w *Worker, cause error) {
	if w.ending == "" && p.demand.Failed(w, cause) && len(p.workers) == 0 {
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
