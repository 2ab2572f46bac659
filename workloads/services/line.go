package services

import (
	"time"

	core "yr/pkg/yr"
	"yr/workloads/pool"
)

// failureMemory is how long a line without instances is kept for its failed starts: longer than any back-off.
const failureMemory = 10 * time.Minute

// Pool says which requests of a version share instances. The zero value is the function as it was registered.
type Pool struct {
	Label       string  // of reserved instances
	NodeLabel   string  // "key" or "key:value", which the node has
	CPU, Memory float64 // 0: as registered
	Resources   string  // JSON, name to amount
	Context     string  // of sessions
}

// line is the requests that wait for instances that are alike, and the pool of those.
type line struct {
	*pool.Pool[*instance]
	v   *version
	key Pool

	turn           int // of a round robin
	queue          []*Request
	queuedSessions int                  // requests in it that have a session or an affinity
	moved          time.Time            // when the queue last moved, or could be expected to
	ending         int                  // running requests that are not endless
	byKey          map[string]*instance // see Affinity.Key
	pins           map[string]*pin

	demand core.Demand // Used, and what is remembered, are always true; scale fills in the rest
}

// scale asks the scheduler how many instances there are to be.
func (p *line) scale(now time.Time) {
	v, d, s := p.v, &p.demand, p.v.s
	if s.versions[v.urn] != v || v.lines[p.key] != p {
		return
	}
	d.Ready, d.Starting, d.Wanted = len(p.Ready), len(p.Starting), p.wanted()
	d.IdleTime = seconds(v.f.Service.IdleTime)
	d.Bounds, _ = v.bounds(p.key.Label)
	if p.key != (Pool{Label: p.key.Label}) {
		d.Min = 0
	}
	if p.key == (Pool{}) && v.hasTrial && !v.foreign {
		d.Min = max(d.Min, 1)
	}
	d.Max = max(0, d.Max-(v.held[p.key.Label]-d.Ready-d.Starting))
	if d.Ready == 0 && d.Wanted > 0 && d.Max == 0 && v.makeWay(p.key.Label) {
		d.Max = 1
	}
	todo := s.opt.Scale(now, d)
	if todo.Refuse {
		p.refuse(p.Failure)
	}
	p.Reconcile(now, pool.Want{Start: todo.Start, Stop: todo.Stop, Min: d.Min, Waits: len(p.queue) > 0})
}

// reset lets go of all instances, and forgets what was learnt of them.
func (p *line) reset(letGo func(*instance)) {
	for _, in := range p.All() {
		letGo(in)
	}
	p.demand, p.Failure = core.Demand{Concurrency: p.v.f.Service.Concurrency, QueuedSince: p.demand.QueuedSince}, nil
}

func (p *line) unused(now time.Time) bool {
	return len(p.Ready)+len(p.Starting)+len(p.queue)+len(p.pins)+len(p.byKey)+p.demand.Min == 0 &&
		(p.demand.Failures == 0 || now.Sub(p.demand.Failed) > failureMemory)
}

// pick returns the instance for so many slots; nil if none has them.
func (p *line) pick(slots int) (best *instance) {
	service := &p.v.f.Service
	for i := range p.Ready {
		in := p.Ready[(p.turn+i)%len(p.Ready)]
		if in.used+slots > service.Concurrency || best != nil && best.used <= in.used || in.Err() != nil {
			continue
		}
		if best = in; service.RoundRobin {
			p.turn += i + 1
		}
		if service.RoundRobin || in.used == 0 {
			break
		}
	}
	return best
}
