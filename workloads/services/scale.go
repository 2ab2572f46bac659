package services

import (
	"time"

	core "yr/pkg/yr"
	"yr/workloads/pool"
)

// failureTTL is how long a line without instances is kept for its failed starts: longer than any back-off.
const failureTTL = 10 * time.Minute

// PoolKey says which requests of a version share instances. The zero value is the function as it was registered.
type PoolKey struct {
	Label       string  // of reserved instances
	NodeLabel   string  // "key" or "key:value", which the node has
	CPU, Memory float64 // 0: as registered
	Resources   string  // JSON, name to amount
	Context     string  // of sessions
}

// requestQueue is the requests that wait for instances that are alike, and the pool of those.
type requestQueue struct {
	*pool.Pool[*instance]
	v   *version
	key PoolKey

	nextIndex      int // of a round robin
	waiting        []*Request
	queuedSessions int                  // requests in it that have a session or an affinity
	lastProgress   time.Time            // when the queue last moved, or could be expected to
	finiteRequests int                  // running requests that are not endless
	byKey          map[string]*instance // see Affinity.Key
	pins           map[string]*pin

	demand core.Demand // Used, and what is remembered, are always true; scale fills in the rest
}

// scale asks the scheduler how many instances there are to be.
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
	todo := s.opt.Scale(now, d)
	if todo.Refuse {
		q.rejectAll(q.Failure)
	}
	q.Reconcile(now, pool.Target{Start: todo.Start, Stop: todo.Stop, Min: d.Min, Backlog: len(q.waiting) > 0})
}

// reset lets go of all instances, and forgets what was learnt of them.
func (q *requestQueue) reset(dispose func(*instance)) {
	for _, in := range q.All() {
		dispose(in)
	}
	q.demand, q.Failure = core.Demand{Concurrency: q.v.f.Service.Concurrency, QueuedSince: q.demand.QueuedSince}, nil
}

func (q *requestQueue) unused(now time.Time) bool {
	return len(q.Ready)+len(q.Starting)+len(q.waiting)+len(q.pins)+len(q.byKey)+q.demand.Min == 0 &&
		(q.demand.Failures == 0 || now.Sub(q.demand.Failed) > failureTTL)
}

// pick returns the instance for so many slots; nil if none has them.
func (q *requestQueue) pick(slots int) (best *instance) {
	service := &q.v.f.Service
	for i := range q.Ready {
		in := q.Ready[(q.nextIndex+i)%len(q.Ready)]
		if in.used+slots > service.Concurrency || best != nil && best.used <= in.used || in.Err() != nil {
			continue
		}
		if best = in; service.RoundRobin {
			q.nextIndex += i + 1
		}
		if service.RoundRobin || in.used == 0 {
			break
		}
	}
	return best
}
