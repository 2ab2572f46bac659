package quota

// What is left of quotas, so that no node is started for work that a quota would refuse.

import "yr/pkg/yr"

// Times returns how many workers with this use are within the limits, up to most.
func (l Limits) Times(u Use, most int) int {
	for i := range l {
		if l[i] >= 0 && u[i] > 0 {
			most = int(min(float64(most), l[i]/u[i]))
		}
	}
	return most
}

// Minus returns what count workers with this use leave of the limits.
func (l Limits) Minus(u Use, count int) Limits {
	for i := range l {
		if l[i] >= 0 {
			l[i] = max(0, l[i]-u[i]*float64(count))
		}
	}
	return l
}

// Remaining returns what each tenant with limits may still start in the cluster.
func (l *Ledger) Remaining() map[yr.Tenant]Limits {
	remaining := map[yr.Tenant]Limits{}
	var workers []Worker
	for tenant, a := range *l.snapshot.Load() {
		remaining[tenant], workers = a.limits, append(workers, a.remoteWorkers...)
	}
	if len(remaining) == 0 {
		return nil
	}
	for _, w := range append(workers, l.opt.Node.Running()...) {
		if limits, limited := remaining[w.Tenant]; limited {
			remaining[w.Tenant] = limits.Minus(w.Use, 1)
		}
	}
	return remaining
}
