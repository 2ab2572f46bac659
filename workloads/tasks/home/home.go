// Package home runs durable tasks: the master that has a project applies the rules of workloads/tasks to the records,
// and hands invocations to workers. Nothing is answered or handed over before it is on disk. See ../DESIGN.md.
package home

import (
	"context"
	"sync"
	"time"

	"yr/pkg/durable"
	"yr/pkg/yr"
	"yr/workloads/pool"
	"yr/workloads/tasks"
)

const (
	// Patience is how long a request waits for the records, or for a home.
	Patience = 20 * time.Second

	tickEvery = 50 * time.Millisecond // while there are workers
	idleEvery = time.Second           // without: the clock may have jumped
)

// Home is one term of a master as the owner of a share of the projects.
type Home struct {
	opt       Options
	share     Share
	directory *directory
	fence     string           // the record that names the owner
	term      durable.Revision // its revision: the condition of every write
	kind      pool.Kind
	life      context.Context
	end       context.CancelCauseFunc
	working   sync.WaitGroup
	inbox     chan func()
	untidy    chan struct{}
	waiters   waiters
	metrics   metrics

	// The loop writes these under mu and reads them without. Projects and versions are replaced, never changed.
	mu       sync.RWMutex
	projects map[string]*tasks.Project
	versions map[string]*tasks.Version
	queues   map[tasks.Queue]*queue
	workers  map[string]*worker // by their keys

	// The loop's own.
	now     tasks.Time
	batch   batch
	active  map[*queue]bool // with workers, or work for them
	running map[tasks.ID]*tasks.Invocation
	busy    map[limit]int
	roomy   map[string]string // groups, and their projects
	nextDue string            // no invocation of this home has an earlier dueKey

	// repeated has the requests whose first copy to arrive was sent Again, and when. The original may still be on its way.
	repeated map[string]tasks.Time

	corrected tasks.Time // when correctSchedules last ran
}

func (s *Seat) newHome(ctx context.Context, share Share, term durable.Revision) *Home {
	h := &Home{
		opt: s.Options, share: share, directory: &s.directory, fence: s.key(share).Name, term: term, nextDue: dueAt(0),
		inbox: make(chan func(), 1024), untidy: make(chan struct{}, 1), metrics: newMetrics(),
		projects: map[string]*tasks.Project{}, versions: map[string]*tasks.Version{}, queues: map[tasks.Queue]*queue{},
		workers: map[string]*worker{}, active: map[*queue]bool{}, running: map[tasks.ID]*tasks.Invocation{}, busy: map[limit]int{},
		roomy: map[string]string{}, repeated: map[string]tasks.Time{}, batch: batch{at: map[string]int{}, tallies: map[*queue]bool{}}, waiters: waiters{of: map[tasks.ID][]*waiter{}},
	}
	h.life, h.end = context.WithCancelCause(ctx)
	h.kind = pool.Kind{Life: h.life, Working: &h.working, Do: h.post, Room: s.Room, Turns: true, Outlives: true}
	if share != Whole {
		h.kind.AskOthers = h.askForRoom
	}
	return h
}

// run is the loop: all that has come meanwhile is one transaction.
func (h *Home) run() {
	h.working.Go(h.keepTidy)
	if h.share != Whole {
		h.working.Go(h.readNotices)
	}
	tick := time.NewTimer(0)
	defer tick.Stop()
	for wake := time.Now(); h.life.Err() == nil; {
		select {
		case <-h.life.Done():
			return
		case f := <-h.inbox:
			h.now = tasks.TimeOf(h.opt.Now())
			f()
			for range len(h.inbox) {
				h.reserve()
				(<-h.inbox)()
			}
		case <-tick.C:
			h.now, wake = tasks.TimeOf(h.opt.Now()), time.Time{}
			h.fireSchedules()
			h.watchWorkers()
		}
		h.fireDue()
		h.admit()
		for q := range h.active {
			h.dispatch(q)
		}
		h.commit()
		if rest := h.rest(); wake.IsZero() || rest < time.Until(wake) {
			wake = time.Now().Add(rest)
			tick.Reset(rest)
		}
	}
}

func (h *Home) rest() time.Duration {
	if len(h.roomy) > 0 {
		return 0
	}
	most := idleEvery
	if len(h.active) > 0 {
		most = tickEvery
	}
	return time.Duration(min(most.Seconds(), timeIn(h.nextDue).Since(h.now)) * float64(time.Second))
}

// post has the loop do something, unless it has ended.
func (h *Home) post(f func()) {
	select {
	case h.inbox <- f:
	case <-h.life.Done():
	}
}

var errUnsure = yr.E("tasks", yr.Communication, "the masters did not confirm the request, which may have been done or not; see `yr nodes`, and ask again")

// ask has the loop do something, and returns when that is on disk.
func ask[T any](ctx context.Context, h *Home, f func() (T, error)) (none T, _ error) {
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	var value T
	done := make(chan error, 1)
	work := func() {
		if ctx.Err() == nil {
			var err error
			value, err = f()
			h.then(func() { done <- err })
		}
	}
	for inbox := h.inbox; ; inbox = nil {
		select {
		case inbox <- work:
		case err := <-done:
			return value, err
		case <-ctx.Done():
			return none, errUnsure
		case <-h.life.Done():
			return none, errUnsure
		}
	}
}

func (h *Home) do(ctx context.Context, f func() error) error {
	_, err := ask(ctx, h, func() (struct{}, error) { return struct{}{}, f() })
	return err
}

func (h *Home) locked(f func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	f()
}
