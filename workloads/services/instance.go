package services

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"yr/pkg/durable"
	"yr/sdk/go/yr"
	"yr/workloads/pool"
)

const (
	// A start that has not failed within placeTimeout is known to have found resources.
	placeTimeout = 5 * time.Second
	// startAttempts applies to a process that dies while starting, for example with its node.
	startAttempts = 3
)

// instance is a worker of a requestQueue. It implements pool.Host.
type instance struct {
	pool.Member
	*host    // nil while starting
	queue    *requestQueue
	revision *revision
	term     durable.Revision
	spread   bool // prefer a node without other instances of the function
	loan     pool.Loan

	used      int         // slots held by requests and sessions
	deadline  *time.Timer // limits how long a retired instance keeps running
	started   bool        // it has become ready
	broken    bool        // dead or stuck
	readiness readiness

	responses        atomic.Uint64 // that a web application has begun
	abandonedStreams atomic.Int32  // event streams that still hold a thread stuckAfter their visitors have left

	token        string    // of a web application, see Affinity
	affinityUsed time.Time // the last request with an affinity; zero if no affinity pins the instance
	lastSession  uint64    // the queue's count of sessions when the last one began here
}

func (q *requestQueue) newInstance() *instance {
	v := q.v
	v.instanceCount[q.key.Label]++
	// A single instance is best placed on the node that has its queue.
	spread := len(q.Ready)+len(q.Starting) > 0 || q.demand.Min > 1
	return &instance{queue: q, revision: v.revision, term: v.s.owners.Cached(v.urn.Draft()).Term, spread: spread, loan: q.loan()}
}

// stalledAfter is how long no request may have ended before a service borrows an instance.
const stalledAfter = 3 * time.Second

// loan returns where a service may borrow an instance, if all its instances wait for other work. That work may be waiting
// for a queued request, but a request does not say who has sent it.
func (q *requestQueue) loan() pool.Loan {
	isStuck := func(in *instance) bool { return in.Waits() && in.SinceProgress(time.Now()) >= stalledAfter }
	if len(q.waiting) == 0 || !q.IsStalled(isStuck) {
		return pool.Loan{}
	}
	return pool.Loan{Node: q.Ready[len(q.Ready)-1].Record.Node, IsGuess: true}
}

// Start implements pool.Host.
func (in *instance) Start(ctx context.Context) (pool.Process, error) {
	spec, err := in.revision.spec(in.queue.key, in.spread)
	if err != nil {
		return nil, err
	}
	spec.Term, spec.Loan = in.term, in.loan
	var h *host
	for attempt := 1; h == nil; attempt++ {
		if h, err = in.adoptOrStart(ctx, spec); err != nil && (!errors.Is(err, Lost) || attempt == startAttempts) {
			return nil, err
		}
	}
	in.host = h
	if in.revision.f.Service.Once { // without the record, the next owner has to wait for this copy to expire
		_ = in.revision.publish(ctx, h, spec, in.revision.f.Revision)
	} else if !in.revision.f.Service.OneShot {
		in.revision.s.wg.Go(func() { _ = in.revision.publish(ctx, h, spec, in.revision.f.Revision) }) // on failure, the next owner starts a new instance
	}
	return h.Worker, nil
}

// Started implements pool.Host.
func (in *instance) Started(err error) {
	q, d, s, now := in.queue, &in.queue.demand, in.revision.s, time.Now()
	d.NoCapacityAt = time.Time{}
	if in.revision == q.v.revision {
		q.v.hasTrial = false
	}
	switch {
	case err == nil:
		d.Failures, in.started = 0, true
		if in.Secret != "" {
			in.token = tokenOf(in.host)
			s.byToken[in.token] = in
		}
		if in.revision.f.Service.HasHealthCheck() {
			s.wg.Go(in.watchReadiness)
		}
		d.Need(now, len(q.Ready))
		s.startsOf(q.v.urn).add(now.Sub(in.Created))
		q.dispatch(now)
	case errors.Is(err, yr.ResourceNotEnough):
		d.NoCapacityAt = now
	default:
		if !in.Created.Before(d.Failed) { // concurrent starts count as one failure
			d.Failures, d.Failed = d.Failures+1, now
		}
		s.startsOf(q.v.urn).failed++
		s.opt.Log.Warn().Str("function", in.revision.f.URN).Err(err).Msg("an instance of a service did not start")
	}
	q.scale(now)
}

// Retired implements pool.Host.
func (in *instance) Retired() {
	q := in.queue
	q.v.instanceCount[q.key.Label]--
	q.demand.Used -= in.used
	if in.started && in.hasCrashed() {
		q.v.s.recordOutcome(q.v.urn, in.revision.f.Revision, outcomes{crashes: 1}, time.Now())
	}
	for _, pin := range q.pins {
		if pin.in == in && pin.running == 0 {
			pin.drop()
		}
	}
	if in.Running() > 0 { // connections to a web application have no timeout, and may never end
		in.deadline = time.AfterFunc(seconds(in.revision.f.Service.Timeout+1), in.Abandon)
	}
}

func (in *instance) hasCrashed() bool {
	return in.broken || in.Status() == pool.Exited || errors.Is(in.Err(), yr.InstanceExited)
}

// Gone implements pool.Host.
func (in *instance) Gone(cause error) {
	if in.deadline != nil {
		in.deadline.Stop()
	}
	in.forgetAffinity()
	if errors.Is(cause, yr.InstanceExited) || errors.Is(cause, yr.Communication) {
		in.revision.s.opt.Log.Warn().Str("function", in.revision.f.URN).Err(cause).Msg("an instance of a service has ended")
	}
	in.queue.scale(time.Now())
}

func (in *instance) addUsed(slots int) {
	in.used += slots
	if !in.IsRetired() {
		in.queue.demand.Used += slots
	}
}

// discard retires an instance that is dead or stuck, and frees the session that is stuck with it.
func (s *Services) discard(in *instance, stuck *pin) {
	s.mu.Lock()
	defer s.mu.Unlock()
	in.broken = true
	in.Retire()
	if stuck != nil {
		stuck.drop()
	}
	in.queue.scale(time.Now())
}
