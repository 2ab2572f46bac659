package route

// The node's unmet demand and idle time, by which the leader sizes node pools.

import (
	"time"

	"yr/agent/jobs"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/scheduler"
)

// SetShortage is capacity.Ledger.SetShortage.
func (r *Router) SetShortage(key any, tenant yr.Tenant, o *wirepb.Options, lacking func() int, ttl time.Duration) {
	o = jobs.ForPlacement(o)
	r.loop.Do(func() { r.capacity.SetShortage(key, tenant, o, lacking, ttl) })
}

// QueueSize counts the calls, instances, groups and workers of workloads that wait for resources.
func (r *Router) QueueSize() (size int) {
	for _, d := range read(r, r.capacity.Unmet) {
		size += d.Waiting
	}
	return size
}

// markDrivers keeps a node from counting as idle while a program is connected, although that reserves nothing.
func (r *Router) markDrivers() {
	for _, s := range r.sessions {
		if s.role == yr.RoleDriver && !s.caller.Internal {
			r.capacity.MarkBusy("a connected program")
			return
		}
	}
}

// countLentAfter is how long a node must have run no call before it counts its objects, of which it may have very many.
const countLentAfter = 500 * time.Millisecond

func (r *Router) occupancy() (o scheduler.Occupancy) {
	if r.capacity.Temporary() {
		o = r.capacity.Occupancy()
		o.Values = r.objects.LastingValues()
		if o.MovableFor >= countLentAfter {
			o.Objects = r.objects.Lent()
		}
	}
	o.Room = r.objects.StatsWithoutCopies().Room
	return o
}

// Displaced is capacity.Ledger.Displaced on a temporary node.
func (r *Router) Displaced() []scheduler.Demand {
	defer r.loop.View().Unlock()
	if !r.capacity.Temporary() {
		return nil
	}
	return r.capacity.Displaced()
}
