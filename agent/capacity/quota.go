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
	if l.opt.Quotas == nil {
		return nil
	}
	return l.opt.Quotas.Admit(c.Tenant, useOf(c.Need), func() (used quota.Use) {
		for _, other := range l.claims {
			if other.Tenant == c.Tenant && !other.ending && !slices.Contains(exited, other) {
				used = used.Plus(useOf(other.plan.Take))
			}
		}
		return used
	})
}

// reclaimQuota stops the tenant's idle workers until a claim will be within the quota, if there are enough of them.
func (l *Ledger) reclaimQuota(c *Claim) bool {
	var leaving, idle []*Claim
	for _, other := range l.claims {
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

func useOf(resources yr.Resources) quota.Use {
	use := quota.Use{quota.Instances: 1}
	for name, amount := range resources {
		switch baseName(name) {
		case yr.CPU:
			use[quota.CPU] += amount.Float()
		case yr.Memory:
			use[quota.Memory] += amount.Float()
		}
	}
	return use
}

// QuotaUse lists the workers that count against quotas on this node.
func (l *Ledger) QuotaUse() (list []quota.Worker) {
	for _, c := range l.claims {
		if !c.ending {
			list = append(list, quota.Worker{ID: c.ID, Tenant: c.Tenant, Born: c.Born, Use: useOf(c.plan.Take)})
		}
	}
	return list
}

// Evict stops a worker of QuotaUse.
func (l *Ledger) Evict(worker yr.ID, reason string) {
	if c := l.claims[worker]; c != nil && !c.ending {
		c.Holder.Evict(yr.InstanceEvicted, reason)
	}
}
