package actors

// Stored messages are due at times of the wall clock. This file keeps timers and retries going after that clock was wrong.

import (
	"container/heap"
	"strings"
	"time"

	"yr/pkg/durable"
	"yr/workloads/ownership"
)

const (
	// clockTolerance is how far the clocks of two nodes may differ before a stored time counts as the work of a wrong clock.
	clockTolerance = time.Minute
	// watchClockEvery is how often the wall clock is compared with the monotonic one, and the smallest jump that counts.
	watchClockEvery = 2 * time.Second
)

// timerPeriod is the period of a timer's record; 0 for other messages.
func (s *store) timerPeriod(r durable.Record) time.Duration {
	if !strings.HasPrefix(r.Key, lettersPrefix) || !strings.Contains(r.Key, "timer/") {
		return 0
	}
	l, _ := s.readLetter(r) // its delivery reports the error
	return l.Every
}

// limitToPeriod makes a timer due within its period if a clock that was ahead has stored a later time.
func (s *slip) limitToPeriod() {
	if s.period > 0 && time.Until(s.due)-clockTolerance > s.period {
		s.due = time.Now().Round(0).Add(s.period)
	}
}

// watchClock calls clockJumped after each jump of the wall clock, until the node stops.
func (p *post) watchClock() {
	for last := time.Now(); ownership.Pause(p.a.running, watchClockEvery); {
		now := time.Now()
		if jump := now.Round(0).Sub(last.Round(0)) - now.Sub(last); jump.Abs() >= watchClockEvery {
			p.a.opt.Log.Warn().Dur("by", jump).Msg("the clock has jumped; timers and delayed messages are planned again")
			p.clockJumped()
		}
		last = now
	}
}

// clockJumped plans every delivery again, because alarms run on the monotonic clock and were set by the old wall clock.
func (p *post) clockJumped() {
	defer p.reconsider()
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range p.lanes {
		for _, s := range l.slips {
			s.retryAt = time.Time{} // the next delivery reads it from the record
			s.limitToPeriod()
		}
		heap.Init(l)
	}
}
