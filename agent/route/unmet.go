package route

// The node's unmet demand and idle time, by which the leader sizes node pools.

import (
	"time"

	"yr/agent/jobs"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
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
			r.capacity.MarkBusy()
			return
		}
	}
}
