package pool

// Tells the node how many workers a workload lacks, so that the leader can add nodes for all of them at once.

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"yr/pkg/wire/wirepb"
	core "yr/pkg/yr"
)

// shortageTTL outlasts the longest pause of a workload between two attempts to start a worker.
const shortageTTL = 3 * time.Second

// shortage counts the workers of a pool that have no resources. The agent reads it concurrently.
type shortage struct {
	lacking atomic.Int64 // workers that the pool wants beyond the ready ones
	placed  atomic.Int64 // those of them that have resources, and are starting
}

func (s *shortage) count() int { return int(s.lacking.Load() - s.placed.Load()) }

// attempt is one start of a worker. It reaches Workers.Launch through any Host, as the value of attemptKey.
type attempt struct {
	shortage *shortage
	placed   atomic.Bool
}

type attemptKey struct{}

// attemptOf returns nil for a worker outside a pool.
func attemptOf(ctx context.Context) *attempt {
	a, _ := ctx.Value(attemptKey{}).(*attempt)
	return a
}

func (a *attempt) setPlaced(placed bool) {
	switch {
	case a == nil || a.placed.Swap(placed) == placed:
	case placed:
		a.shortage.placed.Add(1)
	default:
		a.shortage.placed.Add(-1)
	}
}

// withoutDemand returns a context in which a failed start asks for no node.
func withoutDemand(ctx context.Context) context.Context {
	return context.WithValue(ctx, attemptKey{}, &attempt{shortage: &shortage{}})
}

// reportLaunch updates the shortage after a worker has got resources, or has failed with err.
func (ws *Workers) reportLaunch(ctx context.Context, s *Spec, options *wirepb.Options, err error) {
	tenant, ttl := cmp.Or(s.Tenant, core.DefaultTenant), shortageTTL+max(0, s.Options.ScheduleTimeout)
	noRoom := errors.Is(err, core.ResourceNotEnough) || errors.Is(err, core.ResourceConfigError)
	a := attemptOf(ctx)
	a.setPlaced(err == nil)
	switch {
	case a != nil && noRoom:
		ws.opt.Agent.SetShortage(a.shortage, tenant, options, a.shortage.count, ttl)
	case noRoom:
		ws.opt.Agent.SetShortage(nil, tenant, options, func() int { return 1 }, ttl)
	case a == nil:
		ws.opt.Agent.SetShortage(nil, tenant, options, nil, 0)
	}
}

// updateShortage publishes how many more workers the pool wants.
func (p *Pool[H]) updateShortage() {
	lacking := p.target.Lacking
	for _, h := range p.Ready {
		if p.workload.Replace && h.member().Draining() && !h.member().offered {
			lacking++
		}
	}
	p.shortage.lacking.Store(int64(lacking))
}
