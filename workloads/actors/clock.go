package actors

// Due times of stored messages are wall-clock times. This file keeps timers and retries working after the clock was wrong.

import (
	"container/heap"
	"strings"
	"time"

	"yr/pkg/durable"
	"yr/pkg/retry"
)

const (
	// clockTolerance is the largest clock skew between nodes that is not treated as a wrong clock.
	clockTolerance = time.Minute
	// clockCheckInterval is how often the wall clock is compared with the monotonic clock. It is also the smallest jump that counts.
	clockCheckInterval = 2 * time.Second
)

// timerPeriod returns the period of a timer's record, or 0 for other messages.
func (s *store) timerPeriod(r durable.Record) time.Duration {
	if !strings.HasPrefix(r.Key, messagesPrefix) || !strings.Contains(r.Key, "timer/") {
		return 0
	}
	msg, _ := s.readMessage(r) // the delivery reports any error
	return msg.Every
}

// limitToPeriod makes a timer due within its period if a clock that was ahead has stored a later time.
func (entry *outboxEntry) limitToPeriod() {
	if entry.period > 0 && time.Until(entry.due)-clockTolerance > entry.period {
		entry.due = time.Now().Round(0).Add(entry.period)
	}
}

// watchClock calls clockJumped after each jump of the wall clock, until the node stops.
func (o *outbox) watchClock() {
	for last := time.Now(); retry.Sleep(o.a.running, clockCheckInterval); {
		now := time.Now()
		if jump := now.Round(0).Sub(last.Round(0)) - now.Sub(last); jump.Abs() >= clockCheckInterval {
			o.a.opt.Log.Warn().Dur("by", jump).Msg("the clock has jumped; timers and delayed messages are planned again")
			o.clockJumped()
		}
		last = now
	}
}

// clockJumped reschedules every delivery, because timers run on the monotonic clock and were set from the old wall clock.
func (o *outbox) clockJumped() {
	defer o.rescheduleAll()
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, q := range o.queues {
		for _, entry := range q.entries {
			entry.retryAt = time.Time{} // the next delivery reads it from the record
			entry.limitToPeriod()
		}
		heap.Init(q)
	}
}
