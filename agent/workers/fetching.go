package workers

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"yr/agent/calls"
	"yr/agent/dispatch"
	"yr/agent/loop"
	"yr/pkg/yr"
)

// Bounds the arguments that a node fetches from other nodes at a time. Without a bound, the arguments of many calls
// evict each other or fill the store, and no call gets all of its own.

const (
	// fetchShare: further calls wait while the arguments of incomplete calls take 1/fetchShare of the store.
	fetchShare = 4
	// A pool fetches for one call per local worker. Up to these bounds it fetches for more, to hide round trips.
	fetchAheadBytes, fetchAheadCalls = 4 << 20, 32
	// fetchTurn is how long a relayed task keeps others waiting while none of its arguments arrives. Its transfer may have stalled.
	fetchTurn = 5 * time.Second
	// heartbeat delays a task whose argument was lost with a node, until its owner knows of that death. Before that, the
	// owner would spend all retries on the same source instead of reconstructing the argument.
	heartbeat = time.Second
)

// pick chooses the worker for a call, or returns nil. A local worker stays idle while a call's arguments are fetched
// for it, so it would otherwise be chosen for every call of the queue.
//
// hot: once per call.
func (p *pool) pick(c *calls.Call, estimate time.Duration) *Worker {
	now := p.table.loop.Now()
	w := p.picker.Pick(p.last, estimate, now)
	switch {
	case w == nil:
		return nil
	case w.isRemote() && p.fetching[c]:
		return cmp.Or(p.picker.PickOn(dispatch.Local, estimate, now), w)
	case p.mustNotFetch(w, c):
		return p.picker.PickRemote(estimate, now)
	}
	return w
}

// mustNotFetch reports whether giving a call to a worker would exceed the bound.
func (p *pool) mustNotFetch(w *Worker, c *calls.Call) bool {
	return w.isLocal() && len(p.fetching) > 0 && c.Input().AtPeers && !p.mayFetchMore()
}

func (w *Worker) isLocal() bool  { return w.Host() == nil }
func (w *Worker) isRemote() bool { return w.Host() != nil }

// mayFetchMore reports whether the pool may fetch the arguments of one more call.
func (p *pool) mayFetchMore() bool {
	count, slots, bytes := 0, 0, uint64(0)
	for c := range p.fetching {
		// A call that waits for a reconstruction does not count, because that may be next in the queue.
		if input := c.Input(); c.State() == calls.Waiting && !input.Pending {
			count++
			bytes += input.Bytes
		}
	}
	for w := range p.picker.AvailableHere(p.table.loop.Now()) {
		if slots += max(0, w.load.Concurrency-w.load.Len()); slots > count {
			break
		}
	}
	small := bytes < fetchAheadBytes && count < fetchAheadCalls
	return bytes < p.table.fetchLimit(p.key.job.Tenant) && (count < slots || small)
}

func (t *Table) fetchLimit(tenant yr.Tenant) uint64 {
	return max(1, t.opt.Objects.CapacityFor(tenant)/fetchShare)
}

// ForgetIdleTenants drops the empty queues of fetches.
func (t *Table) ForgetIdleTenants() {
	maps.DeleteFunc(t.fetches, func(_ yr.Tenant, f *relayFetches) bool { return len(f.active)+len(f.waiting) == 0 })
}

// fetchesOf returns a tenant's own queue, so that a tenant whose share is full delays no other.
func (t *Table) fetchesOf(tenant yr.Tenant) *relayFetches {
	if !t.opt.Objects.HasShare(tenant) {
		tenant = yr.DefaultTenant
	}
	if t.fetches[tenant] == nil {
		t.fetches[tenant] = &relayFetches{loop: t.loop, limit: func() uint64 { return t.fetchLimit(tenant) }}
	}
	return t.fetches[tenant]
}

// relayFetches starts the transfers for tasks that other nodes have sent here, task by task.
type relayFetches struct {
	loop    *loop.Loop
	limit   func() uint64
	active  []*taskFetch // have their turn, the oldest first
	bytes   uint64       // of the active tasks
	waiting []*taskFetch
	last    *taskFetch // to which add may give more arguments
}

// taskFetch is the missing arguments of one task.
type taskFetch struct {
	task    any
	bytes   uint64
	missing int
	starts  []func()  // of transfers that wait for the task's turn
	since   time.Time // its last progress; zero before its turn
}

// add calls start when it is the task's turn. The transfer calls done when it has ended. All arguments of a task are
// added in a row.
func (q *relayFetches) add(task any, size uint64, start func(done func())) {
	if q.last == nil || q.last.task != task {
		q.last = &taskFetch{task: task}
		q.waiting = append(q.waiting, q.last)
		q.advance()
	}
	f := q.last
	f.bytes += size
	f.missing++
	done := func() {
		f.missing--
		f.since = q.loop.Now()
		if f.missing == 0 {
			q.endTurn(f)
		}
	}
	if !f.since.IsZero() {
		q.bytes += size
		start(done)
	} else {
		f.starts = append(f.starts, func() { start(done) })
	}
}

func (q *relayFetches) advance() {
	for len(q.waiting) > 0 && q.bytes < q.limit() {
		f := q.waiting[0]
		q.waiting = slices.Delete(q.waiting, 0, 1)
		q.active, f.since = append(q.active, f), q.loop.Now()
		q.bytes += f.bytes
		for _, start := range f.starts {
			start()
		}
	}
}

func (q *relayFetches) endTurn(f *taskFetch) {
	if i := slices.Index(q.active, f); i >= 0 {
		q.active = slices.Delete(q.active, i, i+1)
		q.bytes -= f.bytes
		q.advance()
	}
}

// tick ends the turns that have stalled. Waiting for memory is no stall: further tasks would take the memory that the
// active ones need, and then none could complete.
func (q *relayFetches) tick(shortOfMemory bool) {
	for _, f := range slices.Clone(q.active) {
		if shortOfMemory {
			f.since = q.loop.Now()
		} else if q.loop.Since(f.since) >= fetchTurn {
			q.endTurn(f)
		}
	}
}
