package services

import (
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
	ID, Trace string        // `yr why` knows it by both
	Parent    tracectx.Span `json:",omitzero"` // of the handler's span; zero: it has none
	URN       core.URN
	Function  *core.Function `json:"-"` // as Route has found it

	Pool      PoolKey
	Session   Session
	Affinity  Affinity `json:"-"`
	LongLived bool     `json:"-"`       // a WebSocket, which may hold its slot for good
	Async     bool     `json:"Patient"` // nobody waits for the answer, so it may wait up to PatientTimeout for its turn

	Properties []byte `json:"-"` // lines of "name:value", for the handler's context
	Event      []byte `json:"-"` // JSON
	Tail       bool   // the reply is to have the end of what the instance printed meanwhile
	// Emit is given what the handler writes to its stream; nil: it has none. An error says that nobody listens.
	Emit func(event []byte) error `json:"-"`
	// Before is called when it has its slot; after an error it does not run. It may be nil.
	Before func() error `json:"-"`

	// Guarded by Services.mu.
	since    time.Time  // it waits, or runs
	admitted chan error // tells it that it has its instance, or never will
	in       *instance
	pin      *pin
}

// acquire waits for a slot of an instance. release gives it back.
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
	return errCallerGone
}

// admit gives a request its slot, or returns the pool in whose queue it waits.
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
	if q.assign(r, now) { // it overtakes nobody: whoever could have had the slot was given it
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

// assign gives a request a slot, if there is one.
func (q *requestQueue) assign(r *Request, now time.Time) bool {
	if r.Session.ID != "" {
		if r.pin = q.join(r.Session); r.pin == nil {
			return false
		}
		r.in = r.pin.in
	} else {
		if r.in = q.pickFor(r, now); r.in == nil {
			return false
		}
		r.in.addUsed(1)
	}
	if r.since, q.lastProgress = now, now; !r.LongLived {
		r.in.queue.finiteRequests++
	}
	r.in.Begin()
	r.in.Ref() // its pool has it, or another request
	q.v.running[r] = struct{}{}
	q.v.s.callers.Add(1)
	return true
}

// release gives the slot of a request to the next one.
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

// dispatch gives free slots to those who have waited longest.
func (q *requestQueue) dispatch(now time.Time) {
	if q.queuedSessions > 0 { // each waits for something else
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

// remove takes the requests out of the queue that leaves names, and tells each its error.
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

// slotsNeeded is how many slots the queue waits for. A session needs its slots once.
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

// waitReason says why there is a queue.
func (q *requestQueue) waitReason() string {
	b, _ := q.v.bounds(q.key.Label)
	text := fmt.Sprintf("%d instances with %d slots each are taken, %d are starting, maxInstance is %d",
		len(q.Ready), q.demand.Concurrency, len(q.Starting), b.Max)
	if q.Failure != nil {
		text += "; the last start failed: " + q.Failure.Error()
	}
	return text
}
