package pool

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	core "yr/pkg/yr"
)

const (
	yieldDelay      = time.Second // in which a pool does not take back the room that it gave
	restartDelay    = time.Second // before a worker is replaced again
	maxPreemptDelay = 10 * time.Second
)

// ErrReleased is why a worker is gone whose process lives on.
var ErrReleased = errors.New("another owner takes its worker")

var errEnded = errors.New("its worker has ended")

// Process is a worker as a pool needs it. *Worker is one.
type Process interface {
	// Done is closed when it cannot be called any more, and Err says why.
	Done() <-chan struct{}
	Err() error
	// StatusChanged yields when Notice has changed.
	StatusChanged() <-chan struct{}
	Status() Status
	// SetIdle says whether its node may ask for its room.
	SetIdle(bool)
	// Stop ends it. It returns when a fenced one can run no more, or ctx ends.
	Stop(ctx context.Context)
	// Release leaves it to the next owner.
	Release(idle bool)
}

// Host is a workload's side of one worker: a struct with a Member in it. All but Start is called through Kind.Do.
type Host interface {
	member() *Member
	// Start makes the process, or finds it.
	Start(ctx context.Context) (Process, error)
	// Started says how that went, unless it was retired meanwhile.
	Started(err error)
	// Retired says that it takes no more work.
	Retired()
	// Gone is the last call: its process has ended, never began, or is another owner's.
	Gone(cause error)
}

// Workload is what the pools of a workload have in common.
type Workload struct {
	// Ctx ends them all. Their goroutines count in Working.
	Ctx context.Context
	WG  *sync.WaitGroup
	// Do calls f where the workload's state, and so its pools, may be touched. It need not once Life has ended.
	Do      func(f func())
	Arbiter *Arbiter
	// RequestCapacity is called as by Do when no pool of this daemon gives way to one of so many workers. It may be nil. See Room.Yield.
	RequestCapacity func(workers int)

	Replace     bool // a worker whose node is drained serves until another is ready
	YieldsLast  bool // a pool gives its last worker to one that has none
	KeepWorkers bool // when Life ends, workers are left to the next owner
}

// Member is a worker in a pool. It is starting, ready, or retired; a retired one ends when its work has.
type Member struct {
	workerState
	Created time.Time
	// Ctx ends when its process is about to.
	Ctx context.Context

	process        Process
	cancel         context.CancelCauseFunc
	removeFromPool func()
	retired        error // why
	offered        bool
	warm           bool // it has done work
}

func (m *Member) member() *Member { return m }

// Running is how many pieces of work it has.
func (m *Member) Running() int { return m.running }

// Draining reports whether its node is being drained.
func (m *Member) Draining() bool { return m.status == Draining }

// IsRetired reports whether it takes no more work.
func (m *Member) IsRetired() bool { return m.retired != nil }

// Begin counts a piece of work.
//
// hot: once per request.
func (m *Member) Begin() { m.running++ }

// End says that a piece of work has ended after some time.
//
// hot: once per request.
func (m *Member) End(now time.Time, took time.Duration) {
	if m.running, m.idleSince = m.running-1, now; !m.warm {
		m.warm, m.startCost = true, m.startCost+took
	}
	if m.running == 0 && m.retired != nil {
		m.cancel(m.retired)
	}
}

// Retire has it take no more work, and end when it has none. It may be called again.
func (m *Member) Retire() { m.retire(errEnded) }

// Release is Retire, but the process is left to the next owner.
func (m *Member) Release() { m.retire(ErrReleased) }

// Kill ends it now. It may be called from anywhere.
func (m *Member) Kill(cause error) { m.cancel(cause) }

// Abandon is Kill for a retired one whose work does not end.
func (m *Member) Abandon() { m.cancel(m.retired) }

func (m *Member) retire(cause error) {
	if m.retired == nil {
		if m.retired = cause; m.offered && m.running > 0 {
			m.process.SetIdle(false)
		}
		m.removeFromPool()
	}
	if m.running == 0 {
		m.cancel(m.retired)
	}
}

// Pool is workers that are alike. Its methods, and those of its members, are called as by Kind.Do.
type Pool[H Host] struct {
	Ready, Starting []H   // those that are not retired, the oldest first
	Failure         error // of the last start

	workload     *Workload
	newHost      func() H
	target       Target
	planned      time.Time
	usage        usage
	notBefore    time.Time     // of the next start
	preemptAfter time.Time     // for room, of other pools
	preemptDelay time.Duration // grows while that does not help
}

// NewPool makes one without workers. newHost is called for each that is to start.
func NewPool[H Host](workload *Workload, newHost func() H) *Pool[H] {
	return &Pool[H]{workload: workload, newHost: newHost}
}

// OutOfCapacity reports whether the last start found no room.
func (p *Pool[H]) OutOfCapacity() bool { return errors.Is(p.Failure, core.ResourceNotEnough) }

// Delay has no worker started for some time.
func (p *Pool[H]) Delay(d time.Duration) {
	if until := time.Now().Add(d); until.After(p.notBefore) {
		p.notBefore = until
	}
}

// Reconcile does what a workload wants, and what the workers' nodes ask for. It is to be called when the want
// changes, and some times a second while the pool has workers.
func (p *Pool[H]) Reconcile(now time.Time, target Target) {
	if p.target = target; target.Start+target.Stop > 0 || now.Sub(p.planned) >= minIdleTime {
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
		start = min(start, 1-len(p.Starting)) // one finds out for all
	}
	if start > 0 && (p.OutOfCapacity() || len(p.Ready) > 0) && p.workload.Arbiter.reservedForOthers(now, p) {
		start = 0
	}
	for ; start > 0 && !now.Before(p.notBefore); start-- {
		p.Add(p.newHost())
	}
	p.reportUsage()
}

func (p *Pool[H]) workerStates() []*workerState {
	all := make([]*workerState, len(p.Ready))
	for i, h := range p.Ready {
		all[i] = &h.member().workerState
	}
	return all
}

// Spare is the worker that is missed least, if there is one above the minimum.
func (p *Pool[H]) Spare() (none H, ok bool) {
	for _, i := range evictionOrder(p.workerStates()) {
		if h := p.Ready[i]; h.member().Pins == 0 && len(p.Ready) > p.target.Min {
			return h, true
		}
	}
	return none, false
}

// All are the workers that are not retired.
func (p *Pool[H]) All() []H { return slices.Concat(p.Ready, p.Starting) }

func (p *Pool[H]) reportUsage() {
	if s := (usage{len(p.Ready), p.target.Min, p.workload.YieldsLast}); s != p.usage {
		p.usage = s
		p.workload.Arbiter.setUsage(p, s)
	}
}

// optionalKey is how Workers learns, through any Host, that a pool could do without the worker that it starts.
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

// runWorker is the whole life of a worker.
func (p *Pool[H]) runWorker(h H) {
	m, workload := h.member(), p.workload
	process, cause := h.Start(m.Ctx)
	if failure := cause; failure != nil {
		workload.Do(func() { p.failed(h, failure) })
	} else {
		workload.Do(func() { p.started(h, process) })
		cause = p.monitor(m, process)
		workload.Do(m.Retire)
		if closing := workload.Ctx.Err() != nil; closing && workload.KeepWorkers || errors.Is(cause, ErrReleased) {
			process.Release(!closing)
		} else {
			process.Stop(workload.Ctx)
		}
	}
	if m.cancel(cause); workload.Ctx.Err() != nil {
		workload.Arbiter.setUsage(p, usage{})
	}
	workload.Do(func() { h.Gone(cause) })
}

// monitor returns why a worker is of no more use.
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
			if m.status = status; status == Adopted {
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
	if m.status = process.Status(); m.status != Draining {
		if at := slices.IndexFunc(p.Ready, func(old H) bool { return old.member().Draining() && old.member().Pins == 0 }); at >= 0 {
			p.Ready[at].member().Retire()
		}
	}
	p.Starting, p.Ready, p.Failure, p.preemptDelay = without(p.Starting, m), append(p.Ready, h), nil, 0
	p.reportUsage()
	h.Started(nil)
}

func (p *Pool[H]) failed(h H, err error) {
	m, now := h.member(), time.Now()
	if m.retired != nil {
		return
	}
	m.Retire()
	switch p.Failure = err; {
	case p.OutOfCapacity():
		p.Delay(scheduleTimeout - now.Sub(m.Created))
		if requester := p.target.Backlog || len(p.Ready) < p.target.Min; requester && len(p.Starting) == 0 && now.After(p.preemptAfter) && !p.workload.Arbiter.reservedForOthers(now, p) {
			p.preemptDelay = min(2*p.preemptDelay+scheduleTimeout, maxPreemptDelay)
			p.preemptAfter = now.Add(p.preemptDelay)
			if other := p.workload.Arbiter.pickVictim(p, len(p.Ready)); other != nil {
				p.workload.Arbiter.reserve(p)
				time.AfterFunc(scheduleTimeout, func() { other.yield(p) }) // when the starts of others have ended
			} else if p.workload.RequestCapacity != nil {
				p.workload.RequestCapacity(len(p.Ready))
			}
		}
	case len(p.Ready) > 0:
		p.Delay(restartDelay)
	}
	h.Started(err)
}

// yield retires a worker, and leaves its room to another pool.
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
