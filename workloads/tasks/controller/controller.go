// Package controller runs durable tasks. The master that owns a project's shard applies the rules of workloads/tasks to the records, and
// assigns invocations to workers. Every change is on disk before a client or a worker learns of it. See ../DESIGN.md.
package controller

import (
	"context"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"yr/pkg/durable"
	"yr/pkg/yr"
	"yr/workloads/pool"
	"yr/workloads/tasks"
)

const (
	// RequestTimeout is how long a request waits for the records, or for its shard to have an owner.
	RequestTimeout = 20 * time.Second

	activeTick = 50 * time.Millisecond // while any queue is active
	idleTick   = time.Second           // otherwise, to notice jumps of the clock
)

// Controller runs the tasks of one shard for one ownership term. All changes happen on its event loop.
type Controller struct {
	Catalog *Catalog
	Reader  Reader

	opt      Options
	shard    Shard
	locator  locator
	term     durable.Revision // the ownership term
	workload pool.Workload
	ctx      context.Context
	stop     context.CancelCauseFunc
	wg       sync.WaitGroup
	inbox    chan func()
	gcWake   chan struct{}
	waiters  waiters
	awaited  awaited
	metrics  metrics

	auditWanted  atomic.Bool  // the next collection begins with an audit
	openTotal    atomic.Int64 // invocations that have not ended
	runningTotal atomic.Int64

	// The event loop holds mu to write workers, and reads the map without it.
	mu      sync.RWMutex
	workers map[string]*worker // by worker key

	// Only the event loop uses the fields below.
	now        tasks.Time
	clusterNow tasks.Time // the same moment in cluster time
	store      *store
	active     map[*queue]bool // queues that have workers or ready invocations
	running    map[tasks.ID]*tasks.Invocation
	busy       slots
	admittable map[string]string // the project of each group that can admit an invocation
	nextDue    string            // a lower bound on the dueKey of this shard's invocations

	index          listIndex
	changedHolders map[tasks.ID]bool   // invocations that have restarted, ended or been deleted since releaseHolds
	nestedValues   map[string][]string // a cache of the values to which a stored value refers

	// resent holds the arrival times of resent requests whose original has not arrived, and may still be in flight.
	resent map[string]tasks.Time

	// latestNow is the highest time from which a schedule may have been computed. An earlier owner's is unknown.
	latestNow     tasks.Time
	schedulesBusy bool // fireSchedules may have more to do
	leaving       bool // the term is about to end
}

func (el *Elector) newController(ctx context.Context, shard Shard, term durable.Revision) *Controller {
	c := &Controller{
		Reader: Reader{el.Records}, opt: el.Options, shard: shard, term: term, nextDue: dueAt(0), latestNow: math.MaxInt64,
		inbox: make(chan func(), 1024), gcWake: make(chan struct{}, 1), metrics: newMetrics(), waiters: waiters{byID: map[tasks.ID][]*waiter{}},
		workers: map[string]*worker{}, active: map[*queue]bool{}, running: map[tasks.ID]*tasks.Invocation{}, busy: slots{},
		admittable: map[string]string{}, resent: map[string]tasks.Time{}, awaited: awaited{byID: map[tasks.ID]lender{}},
		index: newListIndex(), changedHolders: map[tasks.ID]bool{}, nestedValues: map[string][]string{},
	}
	c.ctx, c.stop = context.WithCancelCause(ctx)
	c.store = newStore(c.ctx, c.stop, el.Records, durable.Condition{Key: el.key(shard).Name, Revision: term})
	c.store.written = c.noteWrite
	c.Catalog = newCatalog(c.store)
	c.locator = locator{shard: shard, catalog: c.Catalog, directory: el.directory, store: c.store}
	c.workload = pool.Workload{Ctx: c.ctx, WG: &c.wg, Do: c.submit, Arbiter: el.Arbiter, YieldsLast: true, KeepWorkers: true}
	if shard != Unsharded {
		c.workload.RequestCapacity = c.requestCapacity
	}
	return c
}

// run is the event loop. The requests that arrive during one commit share the next transaction.
func (c *Controller) run() {
	c.wg.Go(c.store.writeLoop)
	defer close(c.store.toApply)
	c.wg.Go(c.gcLoop)
	if c.shard != Unsharded {
		c.wg.Go(c.receiveSignals)
	}
	tick := time.NewTimer(0)
	defer tick.Stop()
	for wake := time.Now(); c.ctx.Err() == nil; {
		select {
		case <-c.ctx.Done():
			return
		case f := <-c.inbox:
			queued := len(c.inbox) // counted first, so that no request gets a time before its arrival
			c.readClocks()
			f()
			for range queued {
				c.store.reserve()
				(<-c.inbox)()
			}
		case <-c.store.applied:
			c.readClocks()
			c.store.finish()
		case <-tick.C:
			c.readClocks()
			wake = time.Time{}
			c.fireSchedules()
			c.enforceTimeouts()
			c.awaited.forgetExpired()
		}
		c.fireDue()
		c.admit()
		for q := range c.active {
			c.dispatch(q)
		}
		c.runningTotal.Store(int64(len(c.running)))
		c.store.beginCommit()
		if delay := c.nextTick(); wake.IsZero() || delay < time.Until(wake) {
			wake = time.Now().Add(delay)
			tick.Reset(delay)
		}
	}
}

func (c *Controller) readClocks() {
	c.now, c.clusterNow = tasks.TimeOf(c.opt.Now()), tasks.TimeOf(c.opt.ClusterTime())
	c.latestNow = max(c.latestNow, c.now)
}

func (c *Controller) nextTick() time.Duration {
	if len(c.admittable) > 0 || c.schedulesBusy {
		return 0
	}
	interval := idleTick
	if len(c.active) > 0 {
		interval = activeTick
	}
	return time.Duration(min(interval.Seconds(), timeIn(c.nextDue).Since(c.now)) * float64(time.Second))
}

// submit queues f for the event loop. It drops f if the controller has stopped.
func (c *Controller) submit(f func()) {
	select {
	case c.inbox <- f:
	case <-c.ctx.Done():
	}
}

var errUnconfirmed = yr.E("tasks", yr.Communication, "the masters did not confirm the request, which may have been done or not; see `yr nodes`, and ask again")

// call runs f on the event loop, and returns its result once its writes are committed.
func call[T any](ctx context.Context, c *Controller, f func() (T, error)) (zero T, _ error) {
	ctx, cancel := context.WithTimeout(ctx, RequestTimeout)
	defer cancel()
	var value T
	done := make(chan error, 1)
	work := func() {
		if ctx.Err() == nil {
			var err error
			value, err = f()
			c.store.afterCommit(func() { done <- err })
		}
	}
	for inbox := c.inbox; ; inbox = nil {
		select {
		case inbox <- work:
		case err := <-done:
			return value, err
		case <-ctx.Done():
			return zero, errUnconfirmed
		case <-c.ctx.Done():
			return zero, errUnconfirmed
		}
	}
}

func (c *Controller) do(ctx context.Context, f func() error) error {
	_, err := call(ctx, c, func() (struct{}, error) { return struct{}{}, f() })
	return err
}

func (c *Controller) locked(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

// Node returns the master that runs this controller.
func (c *Controller) Node() yr.Node { return c.opt.Node }

// Term distinguishes this controller from earlier and later controllers of its shard.
func (c *Controller) Term() durable.Revision { return c.term }

// View describes an invocation for display.
func (c *Controller) View(v *tasks.Invocation) tasks.View {
	f, waitReason := new(tasks.Function), "its project is gone"
	if q := c.Catalog.queue(v.Queue()); q != nil {
		f, waitReason = q.function, q.waitReason.Load().(string)
	}
	view := tasks.ViewOf(f, v, waitReason, tasks.TimeOf(c.opt.Now()))
	view.Home = c.opt.Node
	return view
}

// LacksNode reports whether an invocation waits for a worker that no present node could hold.
func (c *Controller) LacksNode(v *tasks.Invocation) bool {
	q := c.Catalog.queue(v.Queue())
	return q != nil && v.Ready() && q.lacksNode.Load()
}
