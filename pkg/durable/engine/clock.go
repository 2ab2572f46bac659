package engine

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// Clock is where a leader's time comes from. Only differences count.
type Clock interface {
	Now() time.Time
	After(d time.Duration) <-chan time.Time
}

// SystemClock is the monotonic clock of this machine.
type SystemClock struct{}

// Now is time.Now.
func (SystemClock) Now() time.Time { return time.Now() }

// After is time.After.
func (SystemClock) After(d time.Duration) <-chan time.Time { return time.After(d) }

// leaderTime continues the group's time from where the log had brought it when
// this leader took over.
type leaderTime struct {
	clock Clock

	mu    sync.Mutex
	start time.Time
	base  logTime
	last  logTime
}

func newLeaderTime(clock Clock, base logTime) *leaderTime {
	return &leaderTime{clock: clock, start: clock.Now(), base: base, last: base}
}

// now never goes back, whatever the clock does.
func (t *leaderTime) now() logTime {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.last = min(max(t.last, t.base+logTime(t.clock.Now().Sub(t.start))), maxLogTime)
	return t.last
}

// expirySignal wakes an expirer when something ends before the time that it waits for.
type expirySignal struct {
	wake    chan struct{}
	awaited atomic.Int64 // a logTime; 0 while the expirer reads the table, and if the table was empty
}

func newExpirySignal() *expirySignal { return &expirySignal{wake: make(chan struct{}, 1)} }

// added is called after a time has been written to the expiry table.
func (s *expirySignal) added(at logTime) {
	if awaited := logTime(s.awaited.Load()); awaited == 0 || at < awaited {
		notify(s.wake)
	}
}

// expirer proposes opExpire when something is due. It runs while its owner leads.
type expirer struct {
	next func() (logTime, error) // machine.nextExpiry
	time *leaderTime
	due  *expirySignal
	// propose sends opExpire and says whether more is due.
	propose func(ctx context.Context) (more bool, err error)
}

// retryExpiry is how long a refused opExpire waits; the leader is then losing its place.
const retryExpiry = 50 * time.Millisecond

func (e *expirer) run(ctx context.Context) error {
	for ctx.Err() == nil {
		e.due.awaited.Store(0)
		at, err := e.next()
		if err != nil {
			return err
		}
		e.due.awaited.Store(int64(at))
		var wait <-chan time.Time
		if now := e.time.now(); at != 0 && at <= now {
			more, err := e.propose(ctx)
			if err == nil || more {
				continue
			}
			wait = time.After(retryExpiry)
		} else if at != 0 {
			wait = e.time.clock.After(now.until(at))
			if e.time.now()-now > logTime(time.Millisecond) {
				continue // After has counted from later than now, and would be late
			}
		}
		select {
		case <-ctx.Done():
		case <-e.due.wake:
		case <-wait:
		}
	}
	return nil
}
