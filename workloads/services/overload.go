package services

// Load shedding: when a request is rejected instead of waiting for a slot.

import (
	"cmp"
	"slices"
	"time"
)

const (
	// Requests in a stalled queue are rejected after stalledTimeout, or after fullTimeout if the pool is at its maximum.
	stalledTimeout = 20 * time.Second
	fullTimeout    = 10 * time.Second
	// AsyncQueueTimeout is the longest wait of an asynchronous request, unless the function allows more.
	AsyncQueueTimeout = time.Hour
)

// queueLimit returns the longest wait in a queue that is making progress.
func (q *requestQueue) queueLimit() time.Duration {
	s := &q.v.f.Service
	return cmp.Or(seconds(s.QueueTimeout), max(seconds(s.Timeout), stalledTimeout))
}

// expectedWait estimates how long a new request waits for the present instances.
func (q *requestQueue) expectedWait() time.Duration {
	slots := max(1, len(q.Ready)*q.demand.Concurrency)
	return q.demand.Duration * time.Duration(len(q.waiting)/slots)
}

// checkOverload fails if the queue is full, or too long for the request to start in time.
func (q *requestQueue) checkOverload(r *Request) error {
	v := q.v
	if v.queued >= v.f.Service.QueueLength || v.queuedBytes+len(r.Event) > MaxQueueBytes {
		return q.overloaded(QueueFull, "%d requests with %d MiB wait for %s, and no more may: %s. Try again later, or raise maxInstance, concurrentNum or queueLength",
			v.queued, v.queuedBytes>>20, r.URN, q.waitReason())
	}
	if wait := q.expectedWait(); !r.Async && len(q.Ready) >= q.demand.Max && wait > q.queueLimit() {
		return q.overloaded(AtMaxInstances, "the request would wait about %v for %s, and did not run: %s. Try again later, or raise maxInstance, concurrentNum or queueTimeout",
			wait.Round(time.Second), r.URN, q.waitReason())
	}
	return nil
}

func (q *requestQueue) overloaded(kind Kind, format string, args ...any) error {
	f := kind.failure(format, args...)
	f.RetryAfter = max(time.Second, q.demand.Duration, q.expectedWait()-q.queueLimit())
	return f
}

// expireQueue rejects requests that have waited too long. Without a queueTimeout, no request expires while the first instance is installing
// packages or initializing, or while its machine is starting. Each of those has its own timeout.
func (q *requestQueue) expireQueue(now time.Time) {
	if len(q.waiting) == 0 {
		return
	}
	starting := slices.ContainsFunc(q.Starting, func(in *instance) bool { return now.Sub(in.Created) > placeTimeout })
	starting = starting || q.Machine.Starting() && now.Sub(q.waiting[0].since) < AsyncQueueTimeout
	if starting || q.finiteRequests > 0 {
		q.lastProgress = now
	}
	kind, stalled := QueueTimeout, stalledTimeout
	if len(q.Ready) >= q.demand.Max {
		kind, stalled = AtMaxInstances, fullTimeout
	}
	limit := q.queueLimit()
	if q.v.f.Service.QueueTimeout == 0 {
		if starting && len(q.Ready) == 0 {
			return
		}
		if now.Sub(q.lastProgress) >= stalled {
			limit = stalled
		}
	}
	q.remove(func(r *Request) (bool, error) {
		waited := now.Sub(r.since)
		if waited < limit || r.Async && waited < AsyncQueueTimeout {
			return false, nil
		}
		return true, q.overloaded(kind, "the request has waited %v for %s, and did not run: %s. Try again later, or raise maxInstance, concurrentNum or queueTimeout",
			waited.Round(time.Second), r.URN, q.waitReason())
	})
}
