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

	Pool     Pool
	Session  Session
	Affinity Affinity `json:"-"`
	Endless  bool     `json:"-"` // a WebSocket, which may hold its slot for good
	Patient  bool     // nobody waits for the answer, so it may wait up to PatientTimeout for its turn

	Properties []byte `json:"-"` // lines of "name:value", for the handler's context
	Event      []byte `json:"-"` // JSON
	Tail       bool   // the reply is to have the end of what the instance printed meanwhile
	// Emit is given what the handler writes to its stream; nil: it has none. An error says that nobody listens.
	Emit func(event []byte) error `json:"-"`
	// Before is called when it has its slot; after an error it does not run. It may be nil.
	Before func() error `json:"-"`

	// Guarded by Services.mu.
	since time.Time  // it waits, or runs
	turn  chan error // tells it that it has its instance, or never will
	in    *instance
	pin   *pin
}

// acquire waits for a slot of an instance. release gives it back.
//
// hot: once per request.
func (s *Services) acquire(ctx context.Context, r *Request) error {
	s.mu.Lock()
	p, err := s.admit(r, time.Now())
	s.mu.Unlock()
	if p == nil {
		return err
	}
	select {
	case err = <-r.turn:
		return err
	case <-ctx.Done():
	}
	s.mu.Lock()
	p.remove(func(queued *Request) (bool, error) { return queued == r, errCallerGone })
	s.mu.Unlock()
	if <-r.turn == nil {
		s.release(r)
	}
	return errCallerGone
}

// admit gives a request its slot, or returns the pool in whose queue it waits.
func (s *Services) admit(r *Request, now time.Time) (*line, error) {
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
	p := v.line(r.Pool)
	r.since, r.in, r.pin = now, nil, nil
	if p.place(r, now) { // it overtakes nobody: whoever could have had the slot was given it
		return nil, nil
	}
	if err := p.refuseAtOnce(r); err != nil {
		return nil, err
	}
	if len(p.queue) == 0 {
		p.demand.QueuedSince = now
	}
	r.turn = make(chan error, 1)
	p.queue = append(p.queue, r)
	p.count(r, 1)
	p.scale(now)
	return p, nil
}

func (p *line) count(r *Request, n int) {
	p.v.queued += n
	p.v.queuedBytes += n * len(r.Event)
	if r.Session.ID != "" || r.Affinity != (Affinity{}) {
		p.queuedSessions += n
	}
}

// place gives a request a slot, if there is one.
func (p *line) place(r *Request, now time.Time) bool {
	if r.Session.ID != "" {
		if r.pin = p.join(r.Session); r.pin == nil {
			return false
		}
		r.in = r.pin.in
	} else {
		if r.in = p.pickFor(r, now); r.in == nil {
			return false
		}
		r.in.take(1)
	}
	if r.since, p.moved = now, now; !r.Endless {
		r.in.p.ending++
	}
	r.in.Begin()
	r.in.Use() // its pool has it, or another request
	p.v.running[r] = struct{}{}
	p.v.s.callers.Add(1)
	return true
}

// release gives the slot of a request to the next one.
func (s *Services) release(r *Request) {
	defer s.callers.Done()
	defer r.in.Unuse()
	s.mu.Lock()
	defer s.mu.Unlock()
	now, in, p := time.Now(), r.in, r.in.p
	delete(p.v.running, r)
	if r.Endless {
		p.demand.Need(now, (p.demand.Used+p.demand.Concurrency-1)/p.demand.Concurrency)
	} else {
		p.ending--
		p.demand.Took(now, now.Sub(r.since))
	}
	if !in.visited.IsZero() {
		in.visited = now
	}
	in.End(now, now.Sub(r.since))
	if r.pin != nil {
		r.pin.leave(now)
	} else {
		in.take(-1)
	}
	if in.IsRetired() || in.job.f.Service.OneShot {
		in.Retire()
		p.scale(now)
	}
	p.dispatch(now)
}

// dispatch gives free slots to those who have waited longest.
func (p *line) dispatch(now time.Time) {
	if p.queuedSessions > 0 { // each waits for something else
		p.remove(func(r *Request) (bool, error) { return p.place(r, now), nil })
		return
	}
	for len(p.queue) > 0 && p.place(p.queue[0], now) {
		r := p.queue[0]
		p.queue[0], p.queue = nil, p.queue[1:]
		p.count(r, -1)
		r.turn <- nil
	}
}

// remove takes the requests out of the queue that leaves names, and tells each its error.
func (p *line) remove(leaves func(*Request) (bool, error)) {
	p.queue = slices.DeleteFunc(p.queue, func(r *Request) bool {
		gone, err := leaves(r)
		if gone {
			p.count(r, -1)
			r.turn <- err
		}
		return gone
	})
}

func (p *line) refuse(why error) { p.remove(func(*Request) (bool, error) { return true, why }) }

// wanted is how many slots the queue waits for. A session needs its slots once.
func (p *line) wanted() int {
	slots := len(p.queue) - p.queuedSessions
	if p.queuedSessions == 0 {
		return slots
	}
	seen := map[string]bool{"": true}
	for _, r := range p.queue {
		if id := r.Session.ID; !seen[id] && p.pins[id] == nil {
			seen[id] = true
			slots += r.Session.slots(&p.v.f.Service)
		} else if id == "" && r.Affinity != (Affinity{}) && p.boundTo(r) == nil {
			slots++
		}
	}
	return slots
}

// obstacle says why there is a queue.
func (p *line) obstacle() string {
	b, _ := p.v.bounds(p.key.Label)
	text := fmt.Sprintf("%d instances with %d slots each are taken, %d are starting, maxInstance is %d",
		len(p.Ready), p.demand.Concurrency, len(p.Starting), b.Max)
	if p.Failure != nil {
		text += "; the last start failed: " + p.Failure.Error()
	}
	return text
}
