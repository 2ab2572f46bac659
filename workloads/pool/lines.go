package pool

// Starts that need the same resources wait in a line. Only the first one looks for room, and the others sleep.

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	core "yr/pkg/yr"
)

// Lines holds the starts that have found no room. The zero value is ready, and it is safe for concurrent use.
type Lines struct {
	mu    sync.Mutex
	lines map[string]*line // by Start.Needs; none is empty
}

// Start is the start of one worker outside a pool.
type Start struct {
	Needs   string        // equal for starts that fit into the same room
	Timeout time.Duration // as for AwaitRoom
	// Placed is the time after which an attempt that has not failed must have found room, and is preparing its worker.
	Placed time.Duration
	Try    func(context.Context) error
	Sleeps func(context.Context) // called before the start sleeps behind others
}

type line struct {
	waiters []*waiter // the oldest first
	// width is how many of the first waiters may try. Each success adds one, so that new room fills quickly.
	width int
}

type waiter struct {
	needs string
	began time.Time
	wake  chan struct{} // has an element if the waiter's turn may have come
}

// AwaitRoom is the function AwaitRoom for a start that waits behind the earlier starts with the same needs.
func (ls *Lines) AwaitRoom(ctx context.Context, s Start) error {
	w := &waiter{needs: s.Needs, began: time.Now(), wake: make(chan struct{}, 1)}
	defer ls.leave(w)
	patience, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	return AwaitRoom(ctx, s.Timeout, func(ctx context.Context) error {
		lacking := &attemptOf(ctx).shortage.lacking
		mayTry, represents := ls.turnOf(w)
		for ; !mayTry && patience.Err() == nil; mayTry, represents = ls.turnOf(w) {
			lacking.Store(0)
			s.Sleeps(ctx)
			select {
			case <-w.wake:
			case <-patience.Done():
			}
		}
		if ctx.Err() != nil {
			return core.Wrap("wait for room", core.ScheduleCancelled, ctx.Err())
		}
		lacking.Store(int64(represents))
		placed := time.AfterFunc(s.Placed, func() {
			lacking.Store(1)
			ls.leave(w)
		})
		err := s.Try(ctx)
		placed.Stop()
		if errors.Is(err, core.ResourceNotEnough) {
			lacking.Store(int64(ls.foundNoRoom(w)))
		}
		return err
	})
}

// turnOf puts a waiter into its line, if there is one. represents is the number of workers that it reports as lacking.
func (ls *Lines) turnOf(w *waiter) (mayTry bool, represents int) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	l := ls.lines[w.needs]
	if l == nil {
		return true, 1
	}
	return l.enter(w) < l.width, l.represented(w)
}

func (ls *Lines) foundNoRoom(w *waiter) (represents int) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if ls.lines == nil {
		ls.lines = map[string]*line{}
	}
	l := ls.lines[w.needs]
	if l == nil {
		l = &line{}
		ls.lines[w.needs] = l
	}
	l.width = 1
	l.enter(w)
	return l.represented(w)
}

// enter adds a waiter unless it is in the line, and returns its position.
func (l *line) enter(w *waiter) int {
	if i := slices.Index(l.waiters, w); i >= 0 {
		return i
	}
	i := len(l.waiters)
	for i > 0 && w.began.Before(l.waiters[i-1].began) {
		i--
	}
	l.waiters = slices.Insert(l.waiters, i, w)
	return i
}

// represented lets the first waiter ask for nodes for the whole line.
func (l *line) represented(w *waiter) int {
	if l.waiters[0] == w {
		return len(l.waiters)
	}
	return 0
}

func (ls *Lines) leave(w *waiter) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	l := ls.lines[w.needs]
	if l == nil || !slices.Contains(l.waiters, w) {
		return
	}
	i := slices.Index(l.waiters, w)
	l.waiters = slices.Delete(l.waiters, i, i+1)
	if len(l.waiters) == 0 {
		delete(ls.lines, w.needs)
	}
	if hadTurn := i < l.width; hadTurn {
		l.width++
	}
	for _, next := range l.waiters[:min(l.width, len(l.waiters))] {
		select {
		case next.wake <- struct{}{}:
		default:
		}
	}
}
