package capacity

import (
	"slices"

	"yr/pkg/quota"
	"yr/pkg/yr"
)

// checkQuota refuses a claim that exceeds its tenant's quota, unless stopping the tenant's idle workers helps.
// A program's new instance fails. All other work waits.
func (l *Ledger) checkQuota(c *Claim) error {
	switch refusal := l.quotaRefusal(c, nil); {
	case refusal == nil:
		return nil
	case !refusal.Never && (l.reclaimQuota(c) || c.Instance.IsZero() || c.Restarts > 0 || c.Options.GetPlacement() != ""):
		return yr.E("schedule", yr.ResourceNotEnough, "%s", refusal.Reason)
	default:
		return yr.E("schedule", yr.RateLimited, "%s", refusal.Reason)
	}
}

// quotaRefusal checks a claim as if some workers had exited.
func (l *Ledger) quotaRefusal(c *Claim, exited []*Claim) *quota.Refusal {
	if !l.opt.Quotas.IsLimited(c.Tenant) {
		return nil
	}
	return l.opt.Quotas.Admit(c.Tenant, c.quotaNeed(), func() quota.Use {
		used := quota.Use{}
		l.queue.visits += len(l.rows)
		for _, r := range l.rows {
			if r.owner.Tenant == c.Tenant && !slices.Contains(exited, r.worker) {
				used.Add(r.quotaUse(), 1)
			}
		}
		return used
	})
}

// reclaimQuota stops the tenant's idle workers until a claim will be within the quota, if there are enough of them.
func (l *Ledger) reclaimQuota(c *Claim) bool {
	var leaving, idle []*Claim
	for _, other := range l.reclaimable() {
		if l.leavesSoon(other) {
			leaving = append(leaving, other)
		} else if other.Tenant == c.Tenant && l.mayReclaim(c, other) {
			idle = append(idle, other)
		}
	}
	l.sortByIdleTime(idle)
	for n := range len(idle) + 1 {
		if l.quotaRefusal(c, slices.Concat(leaving, idle[:n])) == nil {
			for _, victim := range idle[:n] {
				l.stop(victim)
			}
			return true
		}
	}
	return false
}

// quotaNeed is what the claim would add to its tenant's use.
func (c *Claim) quotaNeed() quota.Use {
	switch {
	case c.forBundles():
		return quota.UseOf(0, c.Need)
	case c.InGroup():
		return quota.UseOf(1, nil)
	}
	return quota.UseOf(1, c.Need)
}

// quotaUse is what the reservation adds to its tenant's use. Promises and handovers are checked when they become workers
// or bundles. A handover may hold more than its work needs, which must not get running work evicted.
func (r *reservation) quotaUse() quota.Use {
	switch {
	case r.ending:
	case r.purpose == forWorker:
		return r.worker.quotaNeed()
	case r.purpose == forBundle:
		return quota.UseOf(0, r.plan.Take)
	}
	return nil
}

// QuotaUse lists the workers and bundles that count against quotas on this node.
func (l *Ledger) QuotaUse() (list []quota.Worker) {
	for _, r := range l.rows {
		if use := r.quotaUse(); len(use) > 0 {
			list = append(list, quota.Worker{ID: r.id, Tenant: r.owner.Tenant, Born: r.created, Use: use})
		}
	}
	return list
}

// Evict ends a worker or a bundle of QuotaUse.
func (l *Ledger) Evict(id yr.ID, reason string) {
	switch r := l.rows[id]; {
	case r == nil || r.ending:
	case r.purpose == forWorker:
		r.worker.Holder.Evict(yr.InstanceEvicted, reason)
	case r.purpose == forBundle:
		l.groups.Evict(r.bundle, reason)
	}
}
