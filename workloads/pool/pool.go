package pool

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"yr/pkg/retry"
	core "yr/pkg/yr"
)

const (
	yieldDelay      = time.Second // a pool that has yielded a worker starts none for this long
	restartDelay    = time.Second // after a failed start
	minPreemptDelay = scheduleTimeout * 3 / 2
	maxPreemptDelay = 10 * time.Second
)

// ErrReleased is the cause given to Host.Gone when the process keeps running for another owner.
var ErrReleased = errors.New("another owner takes its worker")

var errEnded = errors.New("its worker has ended")

// Process is a pool's view of a worker process. *Worker implements it.
type Process interface {
	// Done is closed when the process can no longer be called. Err then returns the cause.
	Done() <-chan struct{}
	Err() error
	// StatusChanged receives a value after Status has changed.
	StatusChanged() <-chan struct{}
	Status() Status
	// SetIdle sets whether the node may reclaim the process's resources.
	SetIdle(bool)
	// Stop terminates the process. For a fenced process, it blocks until the process can no longer run, or ctx ends.
	Stop(ctx context.Context)
	// Release leaves the process running for the next owner.
	Release(idle bool)
}

// Host is a workload's state for one worker. Implementations embed Member. All methods except Start are called through Workload.Do.
type Host interface {
	member() *Member
	// Start creates or adopts the process.
	Start(ctx context.Context) (Process, error)
	// Started receives the result of Start, unless the worker was retired in the meantime.
	Started(err error)
	// Retired is called when the worker stops accepting work.
	Retired()
	// Gone is the last call. The process has exited, never started, or belongs to another owner.
	Gone(cause error)
}

// Workload is the configuration that all pools of a workload share.
type Workload struct {
	// Ctx is the lifetime of the pools, and WG tracks their goroutines.
	Ctx context.Context
	WG  *sync.WaitGroup
	// Do calls f with exclusive access to the workload's state, including its pools. It may drop f once Ctx has ended.
	Do      func(f func())
	Arbiter *Arbiter
	// RequestCapacity, if set, asks other daemons to call Arbiter.Yield for a pool of this size. It is called within Do when no local pool
	// can yield a worker.
	RequestCapacity func(workers int)

	Replace     bool // a worker on a draining node keeps serving until its replacement is ready
	YieldsLast  bool // a pool gives up its last worker for a pool that has none
	KeepWorkers bool // when Ctx ends, workers keep running for the next owner
}

// Member is a worker in a pool. It is starting, ready or retired. A retired worker stops when its work is done.
type Member struct {
	workerState
	Created time.Time
	// Ctx ends just before the process is stopped or released.
	Ctx context.Context

	process        Process
	cancel         context.CancelCauseFunc
	removeFromPool func()
	retired        error // the cause; nil until retired
	offered        bool
	waits          bool // see Waiting
	warm           bool // the worker has completed some work
}

func (m *Member) member() *Member { return m }

// Running returns the number of unfinished pieces of work.
func (m *Member) Running() int { return m.running }

// Draining reports whether the worker's node is draining.
func (m *Member) Draining() bool { return m.status == Draining }

// IsRetired reports whether the worker has stopped accepting work.
func (m *Member) IsRetired() bool { return m.retired != nil }

// Begin records the start of a piece of work.
//
// hot: once per request.
func (m *Member) Begin() { m.running++ }

// End records the end and the duration of a piece of work.
//
// hot: once per request.
func (m *Member) End(now time.Time, took time.Duration) {
	m.running, m.idleSince = m.running-1, now
	if !m.warm {
		m.warm, m.startCost = true, m.startCost+took
	}
	if m.running == 0 && m.retired != nil {
		m.cancel(m.retired)
	}
}

// Retire removes the worker from its pool, and stops it after its current work. It is idempotent.
func (m *Member) Retire() { m.retire(errEnded) }

// Release is like Retire, but leaves the process running for the next owner.
func (m *Member) Release() { m.retire(ErrReleased) }

// Kill stops the worker immediately. It may be called outside Workload.Do.
func (m *Member) Kill(cause error) { m.cancel(cause) }

// Abandon stops waiting for the work of a retired worker.
func (m *Member) Abandon() { m.cancel(m.retired) }

func (m *Member) retire(cause error) {
	if m.retired == nil {
		m.retired = cause
		if m.offered && m.running > 0 {
			m.process.SetIdle(false)
		}
		m.removeFromPool()
	}
	if m.running == 0 {
		m.cancel(m.retired)
	}
}

// Pool is a set of interchangeable workers. Its methods and those of its members need the exclusive access that Workload.Do provides.
type Pool[H Host] struct {
	Ready, Starting []H              // oldest first, without retired workers
	Failure         error            // the error of the last start
	Machine         core.MachineWait // for the workers that have found no room

	workload     *Workload
	newHost      func() H
	target       Target
	planned      time.Time
	usage        usage
	shortage     shortage
	notBefore    time.Time     // the earliest time for the next start
	preemptAfter time.Time     // the earliest time to ask other pools to yield
	preemptDelay retry.Backoff // grows until a start succeeds
}

// NewPool returns an empty pool. newHost is called for each worker to start.
func NewPool[H Host](workload *Workload, newHost func() H) *Pool[H] {
	return &Pool[H]{workload: workload, newHost: newHost, preemptDelay: retry.Backoff{Min: minPreemptDelay, Max: maxPreemptDelay}}
}

// OutOfCapacity reports whether the last start failed for lack of resources.
func (p *Pool[H]) OutOfCapacity() bool { return errors.Is(p.Failure, core.ResourceNotEnough) }

// Delay postpones all starts by at least d from now.
func (p *Pool[H]) Delay(d time.Duration) {
	if until := time.Now().Add(d); until.After(p.notBefore) {
		p.notBefore = until
	}
}

// Reconcile moves the pool towards the target, and acts on the workers' statuses. Call it when the target changes, and several times a
// second while the pool has workers.
func (p *Pool[H]) Reconcile(now time.Time, target Target) {
	p.target = target
	if p.Failure != nil {
		p.updateShortage()
	}
	if target.Start+target.Stop > 0 || now.Sub(p.planned) >= minIdleTime {
		p.replan(now)
	}
}

func (p *Pool[H]) replan(now time.Time) {
	target := p.target
	p.target.Start, p.target.Stop, p.planned = 0, 0, now
	ready := slices.Clone(p.Ready)
	actions, start := plan(now, target, p.workerStates(), len(p.Starting), p.workload.Replace)
	for i, action := range actions {
		switch m := ready[i].member(); {
		case action == retire:
			m.Retire()
		case m.offered != (action == offer):
			m.offered = action == offer
			m.process.SetIdle(m.offered)
		}
	}
	if p.Failure != nil {
		start = min(start, 1-len(p.Starting)) // after a failure, probe with one start at a time
	}
	if start > 0 && (p.OutOfCapacity() || len(p.Ready) > 0) && p.workload.Arbiter.reservedForOthers(now, p) {
		start = 0
	}
	for ; start > 0 && !now.Before(p.notBefore); start-- {
		p.Add(p.newHost())
	}
	p.updateShortage()
	p.reportUsage()
}

func (p *Pool[H]) workerStates() []*workerState {
	all := make([]*workerState, len(p.Ready))
	for i, h := range p.Ready {
		all[i] = &h.member().workerState
	}
	return all
}

// Spare returns the most expendable worker, if the pool is above its minimum.
func (p *Pool[H]) Spare() (none H, ok bool) {
	for _, i := range evictionOrder(p.workerStates()) {
		if h := p.Ready[i]; h.member().Pins == 0 && len(p.Ready) > p.target.Min {
			return h, true
		}
	}
	return none, false
}

// All returns the ready and starting workers.
func (p *Pool[H]) All() []H { return slices.Concat(p.Ready, p.Starting) }

func (p *Pool[H]) reportUsage() {
	if s := (usage{len(p.Ready), p.target.Min, p.workload.YieldsLast}); s != p.usage {
		p.usage = s
		p.workload.Arbiter.setUsage(p, s)
	}
}

// optionalKey is a context key that tells Workers.Launch, through any Host, that the pool can do without the new worker.
type optionalKey struct{}

// Add starts a worker.
func (p *Pool[H]) Add(h H) {
	m := h.member()
	m.Created = time.Now()
	staying := len(slices.DeleteFunc(slices.Clone(p.Ready), func(h H) bool { return h.member().Draining() }))
	m.Ctx, m.cancel = context.WithCancelCause(context.WithValue(p.workload.Ctx, optionalKey{}, staying >= max(1, p.target.Min)))
	m.removeFromPool = func() {
		p.Ready, p.Starting = without(p.Ready, m), without(p.Starting, m)
		p.reportUsage()
		h.Retired()
	}
	p.Starting = append(p.Starting, h)
	p.workload.WG.Go(func() { p.runWorker(h) })
}

func without[H Host](list []H, m *Member) []H {
	return slices.DeleteFunc(list, func(h H) bool { return h.member() == m })
}

// runWorker manages a worker from its start to its end.
func (p *Pool[H]) runWorker(h H) {
	m, workload := h.member(), p.workload
	start := &attempt{shortage: &p.shortage}
	process, cause := h.Start(context.WithValue(m.Ctx, attemptKey{}, start))
	if failure := cause; failure != nil {
		start.setPlaced(false)
		workload.Do(func() { p.failed(h, failure) })
	} else {
		workload.Do(func() {
			p.started(h, process)
			start.setPlaced(false)
		})
		cause = p.monitor(m, process)
		workload.Do(m.Retire)
		if closing := workload.Ctx.Err() != nil; closing && workload.KeepWorkers || errors.Is(cause, ErrReleased) {
			process.Release(!closing)
		} else {
			process.Stop(workload.Ctx)
		}
	}
	m.cancel(cause)
	if workload.Ctx.Err() != nil {
		workload.Arbiter.setUsage(p, usage{})
	}
	workload.Do(func() { h.Gone(cause) })
}

// monitor applies status changes until the worker must go, and returns the cause.
func (p *Pool[H]) monitor(m *Member, process Process) error {
	for {
		select {
		case <-m.Ctx.Done():
			return context.Cause(m.Ctx)
		case <-process.Done():
			return process.Err()
		case <-process.StatusChanged():
		}
		status := process.Status()
		if status == Exited {
			return errEnded
		}
		p.workload.Do(func() {
			m.setStatus(status)
			if status == Adopted {
				m.Release()
			}
			p.replan(time.Now())
		})
	}
}

func (p *Pool[H]) started(h H, process Process) {
	m, now := h.member(), time.Now()
	if m.retired != nil {
		return
	}
	m.process, m.idleSince, m.startCost = process, now, now.Sub(m.Created)
	m.setStatus(process.Status())
	if m.status != Draining {
		if at := slices.IndexFunc(p.Ready, func(old H) bool { return old.member().Draining() && old.member().Pins == 0 }); at >= 0 {
			p.Ready[at].member().Retire()
		}
	}
	p.Starting, p.Ready, p.Failure = without(p.Starting, m), append(p.Ready, h), nil
	p.preemptDelay.Reset()
	p.target.Lacking = max(0, p.target.Lacking-1)
	p.updateShortage()
	p.reportUsage()
	h.Started(nil)
}

func (p *Pool[H]) failed(h H, err error) {
	m, now := h.member(), time.Now()
	if m.retired != nil {
		return
	}
	m.Retire()
	p.Failure = err
	p.Machine.Observe(core.GrowthOf(err))
	switch {
	case p.OutOfCapacity():
		p.Delay(scheduleTimeout - now.Sub(m.Created))
		starved := (p.target.Backlog || len(p.Ready) < p.target.Min) && len(p.Starting) == 0
		if starved && now.After(p.preemptAfter) && !p.workload.Arbiter.reservedForOthers(now, p) {
			p.preemptAfter = now.Add(p.preemptDelay.Next())
			if other := p.workload.Arbiter.pickVictim(p, len(p.Ready)); other != nil {
				p.workload.Arbiter.reserve(p)
				time.AfterFunc(scheduleTimeout, func() { other.yield(p) }) // by then, the pending starts of other pools have finished
			} else if p.workload.RequestCapacity != nil {
				p.workload.RequestCapacity(len(p.Ready))
			}
		}
	case len(p.Ready) > 0:
		p.Delay(restartDelay)
	}
	h.Started(err)
}

// yield retires a worker, and reserves its resources for another pool.
func (p *Pool[H]) yield(to yielder) {
	p.workload.Do(func() {
		h, ok := p.Spare()
		if !ok {
			return
		}
		m := h.member()
		m.Retire()
		backOff := func() {
			p.Delay(yieldDelay)
			p.workload.Arbiter.reserve(to)
		}
		backOff()
		context.AfterFunc(m.Ctx, func() { p.workload.Do(backOff) })
	})
}
