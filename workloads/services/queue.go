package services

import (
	"container/list"
	"context"
	"fmt"
	"slices"
	"time"

	"yr/pkg/functions"
	"yr/pkg/telemetry/tracectx"
	core "yr/pkg/yr"
)

// MaxQueueBytes bounds the events that wait for one version of a function.
const MaxQueueBytes = 256 << 20

// Request is one call of a function.
type Request struct {
	ID, Trace string        // `yr why` accepts either
	Parent    tracectx.Span `json:",omitzero"` // the parent of the handler's span; zero if not traced
	URN       core.URN
	Function  *core.Function `json:"-"` // as resolved by the registry's Route

	Pool      PoolKey
	Session   Session
	Affinity  Affinity `json:"-"`
	LongLived bool     `json:"-"`       // a WebSocket, which may hold its slot indefinitely
	Async     bool     `json:"Patient"` // no caller is waiting, so the request may be queued for AsyncQueueTimeout

	Properties []byte `json:"-"` // lines of "name:value", for the handler's context
	Event      []byte `json:"-"` // JSON
	Tail       bool   // include the tail of the instance's output in the reply
	// Emit, if set, receives the events that the handler streams. It returns an error when the caller has gone.
	Emit func(event []byte) error `json:"-"`
	// Before, if set, is called once the request has a slot. If it fails, the request does not run.
	Before func() error `json:"-"`

	// Guarded by Services.mu.
	since    time.Time  // when the request was queued, or started running
	admitted chan error // receives nil when the request has an instance, or the reason for its rejection
	in       *instance
	pin      *pin
	key      *list.Element // in the queue's keyTable, while a request with an affinity key runs

	caller          context.Context // of a request to a web application; ends when its visitor leaves
	responsesBefore uint64          // instance.responses when the request got its slot
}

// acquire waits for a slot on an instance. On success, the caller must call release.
//
// hot: once per request.
func (s *Services) acquire(ctx context.Context, r *Request) error {
	s.mu.Lock()
	q, err := s.admit(r, time.Now())
	s.mu.Unlock()
	if q == nil {
		return err
	}
	select {
	case err = <-r.admitted:
		return err
	case <-ctx.Done():
	}
	s.mu.Lock()
	q.remove(func(queued *Request) (bool, error) { return queued == r, errCallerGone })
	s.mu.Unlock()
	if <-r.admitted == nil {
		s.release(r)
	}
	return Canceled(ctx, false)
}

// admit assigns a slot to a request, or enqueues the request and returns its queue.
func (s *Services) admit(r *Request, now time.Time) (*requestQueue, error) {
	v, err := s.version(r.URN, r.Function)
	if err != nil {
		return nil, err
	}
	if _, ok := v.bounds(r.Pool.Label); !ok {
		return nil, functions.NoLabel.Errorf("%s has no instances reserved for the label %.80q; reserve some, or leave the label out", r.URN, r.Pool.Label)
	}
	if err := r.Session.check(&v.f.Service); err != nil {
		return nil, err
	}
	q := v.queueFor(r.Pool)
	r.since, r.in, r.pin = now, nil, nil
	if q.assign(r, now) { // this is fair: any waiting request that could use the slot would already have it
		return nil, nil
	}
	if err := q.checkOverload(r); err != nil {
		return nil, err
	}
	if len(q.waiting) == 0 {
		q.demand.QueuedSince = now
	}
	r.admitted = make(chan error, 1)
	q.waiting = append(q.waiting, r)
	q.count(r, 1)
	q.scale(now)
	return q, nil
}

func (q *requestQueue) count(r *Request, n int) {
	q.v.queued += n
	q.v.queuedBytes += n * len(r.Event)
	if r.Session.ID != "" || r.Affinity != (Affinity{}) {
		q.queuedSessions += n
	}
}

// assign gives a request a slot, if one is free.
func (q *requestQueue) assign(r *Request, now time.Time) bool {
	if r.Session.ID != "" {
		r.pin = q.join(r.Session)
		if r.pin == nil {
			return false
		}
		r.in = r.pin.in
	} else {
		r.in = q.pickFor(r, now)
		if r.in == nil {
			return false
		}
		r.in.addUsed(1)
	}
	r.since, q.lastProgress = now, now
	r.responsesBefore = r.in.responses.Load()
	if !r.LongLived {
		r.in.queue.finiteRequests++
	}
	r.in.Begin()
	r.in.Ref() // cannot fail: the pool or another request holds a reference
	q.v.running[r] = struct{}{}
	q.v.s.callers.Add(1)
	return true
}

// release frees a request's slot for the next request.
func (s *Services) release(r *Request) {
	defer s.callers.Done()
	defer r.in.Unref()
	s.mu.Lock()
	defer s.mu.Unlock()
	now, in, q := time.Now(), r.in, r.in.queue
	delete(q.v.running, r)
	if r.LongLived {
		q.demand.Need(now, (q.demand.Used+q.demand.Concurrency-1)/q.demand.Concurrency)
	} else {
		q.finiteRequests--
		q.demand.Took(now, now.Sub(r.since))
	}
	if !in.affinityUsed.IsZero() {
		in.affinityUsed = now
	}
	if r.key != nil {
		q.keys.end(r.key, now)
		r.key = nil
	}
	in.End(now, now.Sub(r.since))
	if r.pin != nil {
		r.pin.leave(now)
	} else {
		in.addUsed(-1)
	}
	if in.IsRetired() || in.revision.f.Service.OneShot {
		in.Retire()
		q.scale(now)
	}
	q.dispatch(now)
}

// dispatch assigns free slots to the oldest waiting requests.
func (q *requestQueue) dispatch(now time.Time) {
	if q.queuedSessions > 0 { // requests may be waiting for different instances
		q.remove(func(r *Request) (bool, error) { return q.assign(r, now), nil })
		return
	}
	for len(q.waiting) > 0 && q.assign(q.waiting[0], now) {
		r := q.waiting[0]
		q.waiting[0], q.waiting = nil, q.waiting[1:]
		q.count(r, -1)
		r.admitted <- nil
	}
}

// remove dequeues the requests for which leaves returns true, and wakes each with the returned error.
func (q *requestQueue) remove(leaves func(*Request) (bool, error)) {
	q.waiting = slices.DeleteFunc(q.waiting, func(r *Request) bool {
		gone, err := leaves(r)
		if gone {
			q.count(r, -1)
			r.admitted <- err
		}
		return gone
	})
}

func (q *requestQueue) rejectAll(cause error) {
	q.remove(func(*Request) (bool, error) { return true, cause })
}

// slotsNeeded returns the number of slots that the waiting requests need. Each session counts once.
func (q *requestQueue) slotsNeeded() int {
	slots := len(q.waiting) - q.queuedSessions
	if q.queuedSessions == 0 {
		return slots
	}
	seen := map[string]bool{"": true}
	for _, r := range q.waiting {
		if id := r.Session.ID; !seen[id] && q.pins[id] == nil {
			seen[id] = true
			slots += r.Session.slots(&q.v.f.Service)
		} else if id == "" && r.Affinity != (Affinity{}) && q.boundTo(r) == nil {
			slots++
		}
	}
	return slots
}

// waitReason explains why requests are waiting.
func (q *requestQueue) waitReason() string {
	b, _ := q.v.bounds(q.key.Label)
	text := fmt.Sprintf("%d instances with %d slots each are taken, %d are starting, maxInstance is %d",
		len(q.Ready), q.demand.Concurrency, len(q.Starting), b.Max)
	if unready := q.describeUnready(); unready != "" {
		text += "; " + unready
	}
	if q.Failure != nil {
		text += "; the last start failed: " + q.Failure.Error()
	}
	return text
}
