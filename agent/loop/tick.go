package loop

import (
	"time"

	"yr/pkg/retry"
)

// pace lets the ticks slow down while nothing happens. The loop's lock protects it.
type pace struct {
	interval time.Duration // the least that this tick has passed to TickWhileChanging
	ticking  bool          // the current critical section is a tick
	changed  bool          // another critical section has ended since the last tick, or KeepPace was called
	paused   bool          // the next such section must request a tick
}

// Tick runs the periodic work like Do. It returns the delay of the next tick, which is at most what the work returns.
func (l *Loop) Tick(work func() time.Duration) time.Duration {
	next := TickIdle
	l.Do(func() {
		p := &l.pace
		p.interval, p.ticking, p.paused = Never, true, false
		next = work()
		if p.changed {
			next = min(next, p.interval)
			return
		}
		p.paused = p.interval < next
		if next == TickIdle {
			next = retry.UntilTick(TickIdle)
		}
	})
	return next
}

// TickWhileChanging is called in a tick by an owner that must see each change within an interval. If nothing has
// happened since the last tick, those ticks pause until the next critical section ends.
func (l *Loop) TickWhileChanging(interval time.Duration) {
	l.pace.interval = min(l.pace.interval, interval)
}

// KeepPace is called in a tick by an owner for which time alone will soon change something. It prevents a pause.
func (l *Loop) KeepPace() { l.pace.changed = true }

// hot: once per critical section.
func (l *Loop) noteSection() {
	p := &l.pace
	p.changed, p.ticking = !p.ticking, false
	if p.changed && p.paused {
		p.paused = false
		l.Wake()
	}
}
