package services

// When a request is refused instead of waiting for a slot.

import (
	"cmp"
	"slices"
	"time"
)

const (
	// A queue that cannot move is refused after stalledTimeout, or after fullTimeout if no instance may be added.
	stalledTimeout = 20 * time.Second
	fullTimeout    = 10 * time.Second
	// PatientTimeout is the longest wait of an asynchronous request, unless the function allows more.
	PatientTimeout = time.Hour
)

// queueLimit is the longest time that a request waits in a queue that moves.
func (p *line) queueLimit() time.Duration {
	s := &p.v.f.Service
	return cmp.Or(seconds(s.QueueTimeout), max(seconds(s.Timeout), stalledTimeout))
}

// expectedWait estimates how long a new request waits for the present instances.
func (p *line) expectedWait() time.Duration {
	slots := max(1, len(p.Ready)*p.demand.Concurrency)
	return p.demand.Duration * time.Duration(len(p.queue)/slots)
}

// refuseAtOnce is not nil if the queue is full, or too long for the request to get its turn in time.
func (p *line) refuseAtOnce(r *Request) error {
	v := p.v
	if v.queued >= v.f.Service.QueueLength || v.queuedBytes+len(r.Event) > MaxQueueBytes {
		return p.overloaded(QueueFull, "%d requests with %d MiB wait for %s, and no more may: %s. Try again later, or raise maxInstance, concurrentNum or queueLength",
			v.queued, v.queuedBytes>>20, r.URN, p.obstacle())
	}
	if wait := p.expectedWait(); !r.Patient && len(p.Ready) >= p.demand.Max && wait > p.queueLimit() {
		return p.overloaded(AtMost, "the request would wait about %v for %s, and did not run: %s. Try again later, or raise maxInstance, concurrentNum or queueTimeout",
			wait.Round(time.Second), r.URN, p.obstacle())
	}
	return nil
}

func (p *line) overloaded(kind Kind, format string, args ...any) error {
	f := kind.failure(format, args...)
	f.RetryAfter = max(time.Second, p.demand.Duration, p.expectedWait()-p.queueLimit())
	return f
}

// expireQueue refuses the requests that have waited too long. Without a queueTimeout, the time does not count in which
// the first instance installs packages or runs its initializer: that has a timeout of its own.
func (p *line) expireQueue(now time.Time) {
	if len(p.queue) == 0 {
		return
	}
	starting := slices.ContainsFunc(p.Starting, func(in *instance) bool { return now.Sub(in.Born) > placeTimeout })
	if starting || p.ending > 0 {
		p.moved = now
	}
	kind, stalled := Waited, stalledTimeout
	if len(p.Ready) >= p.demand.Max {
		kind, stalled = AtMost, fullTimeout
	}
	limit := p.queueLimit()
	if p.v.f.Service.QueueTimeout == 0 {
		if starting && len(p.Ready) == 0 {
			return
		}
		if now.Sub(p.moved) >= stalled {
			limit = stalled
		}
	}
	p.remove(func(r *Request) (bool, error) {
		waited := now.Sub(r.since)
		if waited < limit || r.Patient && waited < PatientTimeout {
			return false, nil
		}
		return true, p.overloaded(kind, "the request has waited %v for %s, and did not run: %s. Try again later, or raise maxInstance, concurrentNum or queueTimeout",
			waited.Round(time.Second), r.URN, p.obstacle())
	})
}
