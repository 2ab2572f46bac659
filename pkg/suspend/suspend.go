// Package suspend measures how long this machine has been suspended.
//
// Go's monotonic clock stops during a suspension, while the clocks of other machines go on. Whoever holds a lease, or
// counts a time to live, adds the suspensions to what that clock has measured.
package suspend

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	// tolerance is how far the wall clock must jump before the kernel is asked. A shorter suspension is noticed
	// together with the next one.
	tolerance = 10 * time.Millisecond
	// keptPeriods bounds how many jumps back an old time can be looked up.
	keptPeriods = 8
)

// Counter tells how long the machine had been suspended in total at a result of time.Now.
type Counter func(at time.Time) time.Duration

// Total is the Counter of this machine.
//
// hot: every request for keys. It makes a system call only after the wall clock has jumped.
func Total(at time.Time) time.Duration { return machine.total(at) }

var machine = meter{origin: time.Now(), now: time.Now, ask: askKernel}

// meter notices a suspension by the wall clock, which goes on. That clock can also be set, so the kernel says how long
// the suspension was.
type meter struct {
	origin time.Time
	now    func() time.Time
	ask    func() time.Duration // may return slightly too little

	periods atomic.Pointer[[]period] // the newest first; replaced under mu
	mu      sync.Mutex
}

// period is a time in which the wall clock has not jumped.
type period struct {
	noticed time.Time
	lead    time.Duration // of the wall clock before the monotonic clock, since origin
	total   time.Duration
}

func (m *meter) leadAt(at time.Time) time.Duration {
	return at.Round(0).Sub(m.origin.Round(0)) - at.Sub(m.origin)
}

func (p *period) has(lead time.Duration) bool { return (lead - p.lead).Abs() < tolerance }

func (m *meter) total(at time.Time) time.Duration {
	lead := m.leadAt(at)
	if known := m.periods.Load(); known != nil && (*known)[0].has(lead) {
		return (*known)[0].total
	}
	periods := m.refresh()
	for _, p := range periods {
		if p.has(lead) || !at.Before(p.noticed) {
			return p.total
		}
	}
	return periods[len(periods)-1].total
}

// refresh begins a new period if the wall clock has jumped, and returns all periods.
func (m *meter) refresh() []period {
	m.mu.Lock()
	defer m.mu.Unlock()
	var periods []period
	if known := m.periods.Load(); known != nil {
		periods = *known
	}
	now := m.now()
	next := period{noticed: now, lead: m.leadAt(now)}
	if len(periods) > 0 {
		if periods[0].has(next.lead) {
			return periods
		}
		next.total = periods[0].total
	}
	for range 3 { // a thread can be preempted between the kernel's two clocks
		next.total = max(next.total, m.ask())
	}
	periods = append([]period{next}, periods[:min(len(periods), keptPeriods-1)]...)
	m.periods.Store(&periods)
	return periods
}
