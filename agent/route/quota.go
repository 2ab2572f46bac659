package route

import (
	"strings"

	"yr/pkg/quota"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// Quotas of tenants. The decisions are in pkg/quota; this file says what runs here, and what a refusal means for each kind of work.

// overQuota says why the tenant of w may not start it on this node, or returns nil. A program's new instance is refused.
// Pools, services, tasks, actors, jobs and restarted instances wait, as they do for room.
func (r *Router) overQuota(w *worker, need yr.Resources, o *wirepb.Options) error {
	if r.opt.Quotas == nil {
		return nil
	}
	refusal := r.opt.Quotas.Admit(w.job.tenant, useOf(need), func() (used quota.Use) {
		for _, other := range r.workers {
			if other.job.tenant == w.job.tenant && other.counts() {
				used = used.Plus(useOf(other.plan.Take))
			}
		}
		return used
	})
	switch {
	case refusal == nil:
		return nil
	case refusal.Never, w.isNewInstance() && o.GetPlacement() == "":
		return yr.E("schedule", yr.RateLimited, "%s", refusal.Reason)
	}
	return yr.E("schedule", yr.ResourceNotEnough, "%s", refusal.Reason)
}

func (w *worker) isNewInstance() bool {
	if w.relay != nil {
		return !w.relay.instance.IsZero() && w.relay.request.GetRestarts() == 0
	}
	return w.in != nil && w.in.restarts == 0
}

// counts reports whether a worker uses its tenant's quota on this node.
func (w *worker) counts() bool { return w.host == nil && w.ending == "" }

// useOf also counts what a worker takes from the bundle of a resource group, such as CPU@group/0.
func useOf(take yr.Resources) quota.Use {
	use := quota.Use{quota.Instances: 1}
	for name, amount := range take {
		switch name, _, _ = strings.Cut(name, "@"); name {
		case yr.CPU:
			use[quota.CPU] += amount.Float()
		case yr.Memory:
			use[quota.Memory] += amount.Float()
		}
	}
	return use
}

// Running implements quota.Node.
func (r *Router) Running() (list []quota.Worker) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, w := range r.workers {
		if w.counts() {
			list = append(list, quota.Worker{ID: w.id, Tenant: w.job.tenant, Born: w.born, Use: useOf(w.plan.Take)})
		}
	}
	return list
}

// EvictWorker implements quota.Node.
func (r *Router) EvictWorker(id yr.ID, why string) {
	r.turn(func() {
		if w := r.workers[id]; w != nil && w.counts() {
			w.endCode = yr.InstanceEvicted
			r.endWorker(w, why)
		}
	})
}
