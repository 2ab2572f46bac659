package services

import (
	"slices"
	"time"

	core "yr/pkg/yr"
)

// failureMemory is how long a pool without instances is kept for its failed starts: longer than any back-off.
const failureMemory = 10 * time.Minute

// Pool says which requests of a version share instances. The zero value is the function as it was registered.
type Pool struct {
	Label       string  // of reserved instances
	NodeLabel   string  // "key" or "key:value", which the node has
	CPU, Memory float64 // 0: as registered
	Resources   string  // JSON, name to amount
	Context     string  // of sessions
}

// pool is instances that are alike, and the requests that wait for them.
type pool struct {
	v   *version
	key Pool

	ready, starting []*instance
	turn            int // of a round robin
	queue           []*Request
	queuedSessions  int       // requests of sessions in it
	excused         time.Time // until when it waited for the first instance to be made
	pins            map[string]*pin

	demand  core.Demand // Used, and what is remembered, are always true; scale fills in the rest
	failure error       // of the last start
	taken   int         // instances of others that have ended for the next one
}

// scale asks the scheduler, and does what it says.
func (p *pool) scale(now time.Time) {
	v, d, s := p.v, &p.demand, p.v.s
	if s.versions[v.urn] != v {
		return
	}
	d.Ready, d.Starting, d.Wanted = len(p.ready), len(p.starting), p.wanted()
	d.IdleTime = seconds(v.f.Service.IdleTime)
	d.Bounds, _ = v.bounds(p.key.Label)
	if p.key != (Pool{Label: p.key.Label}) {
		d.Min = 0
	}
	d.Max = max(0, d.Max-(v.held[p.key.Label]-d.Ready-d.Starting))

	needy := d.Ready == 0 && d.Wanted > 0
	if needy && d.Max == 0 && makeRoom(func(other *pool) bool { return other.key.Label == p.key.Label }, v) {
		d.Max = 1
	}
	if needy && !d.Crowded.IsZero() && p.mayTake() {
		s.starving[p] = struct{}{}
	} else {
		delete(s.starving, p)
	}

	todo := s.opt.Scale(now, d)
	if todo.Refuse {
		p.refuse(p.failure)
	}
	for range todo.Stop {
		if in := p.spare(); in != nil {
			in.retire()
		}
	}
	if needy || len(s.starving) == 0 { // room that is made for others is left to them
		for range todo.Start {
			p.start()
		}
	}
}

// spare is the instance that is missed least; nil if all have sessions.
func (p *pool) spare() (least *instance) {
	for _, in := range p.ready {
		if in.pins == 0 && (least == nil || in.used <= least.used) {
			least = in
		}
	}
	return least
}

// reset retires all instances, and forgets what was learnt of them.
func (p *pool) reset() {
	for _, in := range slices.Concat(p.ready, p.starting) {
		in.retire()
	}
	p.demand, p.failure = core.Demand{Concurrency: p.v.f.Service.Concurrency, QueuedSince: p.demand.QueuedSince}, nil
	delete(p.v.s.starving, p)
}

func (p *pool) unused(now time.Time) bool {
	return len(p.ready)+len(p.starting)+len(p.queue)+len(p.pins)+p.demand.Min == 0 &&
		(p.demand.Failures == 0 || now.Sub(p.demand.Failed) > failureMemory)
}

// pick returns the instance for so many slots; nil if none has them.
func (p *pool) pick(slots int) (best *instance) {
	service := &p.v.f.Service
	for i := range p.ready {
		in := p.ready[(p.turn+i)%len(p.ready)]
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
