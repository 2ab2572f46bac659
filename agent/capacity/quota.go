package capacity

import (
	"yr/pkg/quota"
	"yr/pkg/yr"
)

// checkQuota refuses a claim that exceeds its tenant's quota. A program's new instance fails. All other work waits.
func (l *Ledger) checkQuota(c *Claim) error {
	if l.opt.Quotas == nil {
		return nil
	}
	refusal := l.opt.Quotas.Admit(c.Tenant, useOf(c.Need), func() (used quota.Use) {
		for _, w := range l.QuotaUse() {
			if w.Tenant == c.Tenant {
				used = used.Plus(w.Use)
			}
		}
		return used
	})
	switch {
	case refusal == nil:
		return nil
	case refusal.Never, !c.Instance.IsZero() && c.Restarts == 0 && c.Options.GetPlacement() == "":
		return yr.E("schedule", yr.RateLimited, "%s", refusal.Reason)
	}
	return yr.E("schedule", yr.ResourceNotEnough, "%s", refusal.Reason)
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
