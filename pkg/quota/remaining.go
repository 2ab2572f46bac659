package quota

// What is left of quotas, so that no node is started for work that a quota would refuse.

import (
	"math"

	"yr/pkg/yr"
)

// Times returns how many workers with this use are within the limits, up to most.
func (l Limits) Times(u Use, most int) int {
	for name, limit := range l {
		if u[name] > 0 { // in thousandths, because 0.3/0.1 is below 3
			most = int(min(float64(most), math.Round(limit*1000)/math.Round(u[name]*1000)))
		}
	}
	return most
}

// Minus returns what count workers with this use leave of the limits.
func (l Limits) Minus(u Use, count int) Limits {
	left := make(Limits, len(l))
	for name, limit := range l {
		left[name] = max(0, exact(limit-u[name]*float64(count)))
	}
	return left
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
