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
	givingPause  = time.Second // in which a pool does not take back the room that it gave
	failurePause = time.Second // before a worker is replaced again
	maxAskPause  = 10 * time.Second
)

// ErrReleased is why a worker is gone whose process lives on.
var ErrReleased = errors.New("another owner takes its worker")

var errEnded = errors.New("its worker has ended")

// Process is a worker as a pool needs it. *Worker is one.
type Process interface {
	// Done is closed when it cannot be called any more, and Err says why.
	Done() <-chan struct{}
	Err() error
	// Noticed yields when Notice has changed.
	Noticed() <-chan struct{}
	Notice() Notice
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
	Gone(why error)
}

// Kind is what the pools of a workload have in common.
type Kind struct {
	// Life ends them all. Their goroutines count in Working.
	Life    context.Context
	Working *sync.WaitGroup
	// Do calls f where the workload's state, and so its pools, may be touched. It need not once Life has ended.
	Do   func(f func())
	Room *Room
	// AskOthers is called as by Do when no pool of this daemon gives way to one of so many workers. It may be nil. See Room.Yield.
	AskOthers func(workers int)

	Replace  bool // a worker whose node is drained serves until another is ready
	Turns    bool // a pool gives its last worker to one that has none
	Outlives bool // when Life ends, workers are left to the next owner
}

// Member is a worker in a pool. It is starting, ready, or retired; a retired one ends when its work has.
type Member struct {
	standing
	Born time.Time
	// Life ends when its process is about to.
	Life context.Context

	process Process
	end     context.CancelCauseFunc
	leave   func()
	retired error // why
	offered bool
	warm    bool // it has done work
}

func (m *Member) member() *Member { return m }

// Running is how many pieces of work it has.
func (m *Member) Running() int { return m.running }

// Leaving reports whether its node is being drained.
func (m *Member) Leaving() bool { return m.notice == Leaving }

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
		m.warm, m.cost = true, m.cost+took
	}
	if m.running == 0 && m.retired != nil {
		m.end(m.retired)
	}
}

// Retire has it take no more work, and end when it has none. It may be called again.
func (m *Member) Retire() { m.retire(errEnded) }

// Release is Retire, but the process is left to the next owner.
func (m *Member) Release() { m.retire(ErrReleased) }

// Kill ends it now. It may be called from anywhere.
func (m *Member) Kill(why error) { m.end(why) }

// Abandon is Kill for a retired one whose work does not end.
func (m *Member) Abandon() { m.end(m.retired) }

func (m *Member) retire(why error) {
	if m.retired == nil {
		if m.retired = why; m.offered && m.running > 0 {
			m.process.SetIdle(false)
		}
		m.leave()
	}
	if m.running == 0 {
		m.end(m.retired)
	}
}

// Pool is workers that are alike. Its methods, and those of its members, are called as by Kind.Do.
type Pool[H Host] struct {
	Ready, Starting []H   // those that are not retired, the oldest first
	Failure         error // of the last start

	kind      *Kind
	newHost   func() H
	want      Want
	planned   time.Time
	share     share
	notBefore time.Time     // of the next start
	askAfter  time.Time     // for room, of other pools
	askPause  time.Duration // grows while that does not help
}

// NewPool makes one without workers. newHost is called for each that is to start.
func NewPool[H Host](kind *Kind, newHost func() H) *Pool[H] {
	return &Pool[H]{kind: kind, newHost: newHost}
}

// Crowded reports whether the last start found no room.
func (p *Pool[H]) Crowded() bool { return errors.Is(p.Failure, core.ResourceNotEnough) }

// Delay has no worker started for some time.
func (p *Pool[H]) Delay(d time.Duration) {
	if until := time.Now().Add(d); until.After(p.notBefore) {
		p.notBefore = until
	}
}

// Reconcile does what a workload wants, and what the workers' nodes ask for. It is to be called when the want
// changes, and some times a second while the pool has workers.
func (p *Pool[H]) Reconcile(now time.Time, want Want) {
	if p.want = want; want.Start+want.Stop > 0 || now.Sub(p.planned) >= restTime {
		p.replan(now)
	}
}

func (p *Pool[H]) replan(now time.Time) {
	want := p.want
	p.want.Start, p.want.Stop, p.planned = 0, 0, now
	ready := slices.Clone(p.Ready)
	steps, start := plan(now, want, p.standings(), len(p.Starting), p.kind.Replace)
	for i, step := range steps {
		switch m := ready[i].member(); {
		case step == retire:
			m.Retire()
		case m.offered != (step == offer):
			m.offered = step == offer
			m.process.SetIdle(m.offered)
		}
	}
	if p.Failure != nil {
		start = min(start, 1-len(p.Starting)) // one finds out for all
	}
	if start > 0 && (p.Crowded() || len(p.Ready) > 0) && p.kind.Room.isOwed(now, p) {
		start = 0
	}
	for ; start > 0 && !now.Before(p.notBefore); start-- {
		p.Add(p.newHost())
	}
	p.show()
}

func (p *Pool[H]) standings() []*standing {
	all := make([]*standing, len(p.Ready))
	for i, h := range p.Ready {
		all[i] = &h.member().standing
	}
	return all
}

// Spare is the worker that is missed least, if there is one above the minimum.
func (p *Pool[H]) Spare() (none H, ok bool) {
	for _, i := range leastMissed(p.standings()) {
		if h := p.Ready[i]; h.member().Pins == 0 && len(p.Ready) > p.want.Min {
			return h, true
		}
	}
	return none, false
}

// All are the workers that are not retired.
func (p *Pool[H]) All() []H { return slices.Concat(p.Ready, p.Starting) }

func (p *Pool[H]) show() {
	if s := (share{len(p.Ready), p.want.Min, p.kind.Turns}); s != p.share {
		p.share = s
		p.kind.Room.note(p, s)
	}
}

// furtherKey is how Workers learns, through any Host, that a pool could do without the worker that it starts.
type furtherKey struct{}

// Add starts a worker.
func (p *Pool[H]) Add(h H) {
	m := h.member()
	m.Born = time.Now()
	staying := len(slices.DeleteFunc(slices.Clone(p.Ready), func(h H) bool { return h.member().Leaving() }))
	m.Life, m.end = context.WithCancelCause(context.WithValue(p.kind.Life, furtherKey{}, staying >= max(1, p.want.Min)))
	m.leave = func() {
		p.Ready, p.Starting = without(p.Ready, m), without(p.Starting, m)
		p.show()
		h.Retired()
	}
	p.Starting = append(p.Starting, h)
	p.kind.Working.Go(func() { p.live(h) })
}

func without[H Host](list []H, m *Member) []H {
	return slices.DeleteFunc(list, func(h H) bool { return h.member() == m })
}

// live is the whole life of a worker.
func (p *Pool[H]) live(h H) {
	m, k := h.member(), p.kind
	process, why := h.Start(m.Life)
	if failure := why; failure != nil {
		k.Do(func() { p.failed(h, failure) })
	} else {
		k.Do(func() { p.started(h, process) })
		why = p.follow(m, process)
		k.Do(m.Retire)
		if over := k.Life.Err() != nil; over && k.Outlives || errors.Is(why, ErrReleased) {
			process.Release(!over)
		} else {
			process.Stop(k.Life)
		}
	}
	if m.end(why); k.Life.Err() != nil {
		k.Room.note(p, share{})
	}
	k.Do(func() { h.Gone(why) })
}

// follow returns why a worker is of no more use.
func (p *Pool[H]) follow(m *Member, process Process) error {
	for {
		select {
		case <-m.Life.Done():
			return context.Cause(m.Life)
		case <-process.Done():
			return process.Err()
		case <-process.Noticed():
		}
		notice := process.Notice()
		if notice == Gone {
			return errEnded
		}
		p.kind.Do(func() {
			if m.notice = notice; notice == Taken {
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
	m.process, m.idleSince, m.cost = process, now, now.Sub(m.Born)
	if m.notice = process.Notice(); m.notice != Leaving {
		if at := slices.IndexFunc(p.Ready, func(old H) bool { return old.member().Leaving() && old.member().Pins == 0 }); at >= 0 {
			p.Ready[at].member().Retire()
		}
	}
	p.Starting, p.Ready, p.Failure, p.askPause = without(p.Starting, m), append(p.Ready, h), nil, 0
	p.show()
	h.Started(nil)
}

func (p *Pool[H]) failed(h H, err error) {
	m, now := h.member(), time.Now()
	if m.retired != nil {
		return
	}
	m.Retire()
	switch p.Failure = err; {
	case p.Crowded():
		p.Delay(roomTimeout - now.Sub(m.Born))
		if needy := p.want.Waits || len(p.Ready) < p.want.Min; needy && len(p.Starting) == 0 && now.After(p.askAfter) && !p.kind.Room.isOwed(now, p) {
			p.askPause = min(2*p.askPause+roomTimeout, maxAskPause)
			p.askAfter = now.Add(p.askPause)
			if other := p.kind.Room.largest(p, len(p.Ready)); other != nil {
				p.kind.Room.owe(p)
				time.AfterFunc(roomTimeout, func() { other.giveWay(p) }) // when the starts of others have ended
			} else if p.kind.AskOthers != nil {
				p.kind.AskOthers(len(p.Ready))
			}
		}
	case len(p.Ready) > 0:
		p.Delay(failurePause)
	}
	h.Started(err)
}

// giveWay retires a worker, and leaves its room to another pool.
func (p *Pool[H]) giveWay(to giver) {
	p.kind.Do(func() {
		h, ok := p.Spare()
		if !ok {
			return
		}
		m := h.member()
		m.Retire()
		stepBack := func() {
			p.Delay(givingPause)
			p.kind.Room.owe(to)
		}
		stepBack()
		context.AfterFunc(m.Life, func() { p.kind.Do(stepBack) })
	})
}
