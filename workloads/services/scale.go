package services

import (
	"time"

	core "yr/pkg/yr"
	"yr/workloads/pool"
)

// failureTTL is how long an empty queue remembers its failed starts. It exceeds the longest backoff.
const failureTTL = 10 * time.Minute

// PoolKey determines which requests of a version share instances. The zero value means the function as registered.
type PoolKey struct {
	Label       string  // of reserved instances
	NodeLabel   string  // "key" or "key:value", required of the node
	CPU, Memory float64 // 0 means as registered
	Resources   string  // JSON, name to amount
	Context     string  // a session context
}

// requestQueue holds a pool of interchangeable instances, and the requests that wait for them.
type requestQueue struct {
	*pool.Pool[*instance]
	v   *version
	key PoolKey

	nextIndex      int // the round-robin position
	waiting        []*Request
	queuedSessions int       // waiting requests that have a session or an affinity
	lastProgress   time.Time // when the queue last advanced, or could be expected to
	finiteRequests int       // running requests that are not LongLived
	keys           keyTable  // see Affinity.Key
	sessions       uint64    // how many affinity sessions have begun
	needed         int       // how many of the ready instances the scheduler wants to keep
	pins           map[string]*pin

	demand core.Demand // Used and the history are always current; scale fills in the rest
}

// scale resizes the pool as the scheduler decides.
func (q *requestQueue) scale(now time.Time) {
	v, d, s := q.v, &q.demand, q.v.s
	if s.versions[v.urn] != v || v.queues[q.key] != q {
		return
	}
	d.Ready, d.Starting, d.Wanted = len(q.Ready), len(q.Starting), q.slotsNeeded()
	d.IdleTime = seconds(v.f.Service.IdleTime)
	d.Bounds, _ = v.bounds(q.key.Label)
	if q.key != (PoolKey{Label: q.key.Label}) {
		d.Min = 0
	}
	if q.key == (PoolKey{}) && v.hasTrial && !v.ownedElsewhere {
		d.Min = max(d.Min, 1)
	}
	d.Max = max(0, d.Max-(v.instanceCount[q.key.Label]-d.Ready-d.Starting))
	if d.Ready == 0 && d.Wanted > 0 && d.Max == 0 && v.retireSpare(q.key.Label) {
		d.Max = 1
	}
	q.limitBackoff()
	todo := s.opt.Scale(now, d)
	if todo.Refuse {
		q.rejectAll(q.Failure)
	}
	q.needed = d.Ready - todo.Stop
	for ; todo.Stop > 0 && q.firstUnready() != nil; todo.Stop-- {
		q.firstUnready().Retire()
	}
	lacking := max(0, min(max((d.Wanted+d.Concurrency-1)/d.Concurrency, d.Min-d.Ready), d.Max-d.Ready))
	q.Reconcile(now, pool.Target{Start: todo.Start, Stop: todo.Stop, Min: d.Min, Backlog: len(q.waiting) > 0, Lacking: lacking})
}

// limitBackoff lets a site or a background command come back soon after the cause of its failed starts is gone.
func (q *requestQueue) limitBackoff() {
	const failuresFor4s, failuresFor16s = 2, 3 // see scheduler.Scale
	d, service := &q.demand, &q.v.f.Service
	switch {
	case core.IsWebApp(service.Interface) && d.Ready == 0 && d.Wanted > 0:
		d.Failures = min(d.Failures, failuresFor4s)
	case service.NoPort:
		d.Failures = min(d.Failures, failuresFor16s)
	}
}

// reset disposes of all instances, and clears the scaling history.
func (q *requestQueue) reset(dispose func(*instance)) {
	for _, in := range q.All() {
		dispose(in)
	}
	q.demand, q.Failure = core.Demand{Concurrency: q.v.f.Service.Concurrency, QueuedSince: q.demand.QueuedSince}, nil
}

func (q *requestQueue) unused(now time.Time) bool {
	return len(q.Ready)+len(q.Starting)+len(q.waiting)+len(q.pins)+len(q.keys.entries)+q.demand.Min == 0 &&
		(q.demand.Failures == 0 || now.Sub(q.demand.Failed) > failureTTL)
}

// pick returns an instance with enough free slots, or nil. Equally loaded instances take new affinity sessions in turn.
// Surplus instances get no turn, because sessions would keep them from being scaled in.
func (q *requestQueue) pick(slots int) (best *instance) {
	service := &q.v.f.Service
	for i := range q.Ready {
		in := q.Ready[(q.nextIndex+i)%len(q.Ready)]
		if best != nil {
			hasTurn := in.used == best.used && in.lastSession < best.lastSession && i < q.needed
			if in.used >= best.used && !hasTurn {
				continue
			}
		}
		if in.used+slots > service.Concurrency || in.isUnready() || in.Err() != nil {
			continue
		}
		best = in
		if service.RoundRobin {
			q.nextIndex += i + 1
			break
		}
		if in.used == 0 && in.lastSession == 0 {
			break
		}
	}
	return best
}
