package capacity

// Workers that wait for other work lend their resources. Anyone may use their CPU at once. Their memory is really in use,
// so only work that is awaited may borrow it, and only when it has found no free memory for a while.

import (
	"time"

	"yr/pkg/yr"
)

// lendMemoryAfter is how long a worker must have waited before its memory is lent.
const lendMemoryAfter = time.Second

// LendWhileWaiting is LendCPU for a worker that has waited for other work since some time.
func (l *Ledger) LendWhileWaiting(c *Claim, since time.Time) {
	c.waitsSince = since
	l.LendCPU(c)
}

// Borrow takes resources for awaited work, if waiting workers of its tenant have reserved what it lacks.
func (l *Ledger) Borrow(c *Claim) bool { return l.mayBorrow(c) && l.Overcommit(c) }

// Lenders returns the instances whose memory may be borrowed.
func (l *Ledger) Lenders() (instances []yr.ID) {
	for c := range l.workers {
		if l.lends(c) && !c.Instance.IsZero() {
			instances = append(instances, c.Instance)
		}
	}
	return instances
}

func (l *Ledger) lends(c *Claim) bool {
	return !c.waitsSince.IsZero() && l.loop.Since(c.waitsSince) >= lendMemoryAfter
}

// mayBorrow counts a waiting worker's CPU although that is lent already, because work that never ends may have taken it.
func (l *Ledger) mayBorrow(c *Claim) bool {
	if c.InGroup() || l.IsCordonedFor(c) {
		return false
	}
	obtainable, hasLender := l.Free().Clone(), false
	l.queue.visits += len(l.rows)
	for other := range l.workers {
		lends := other.Tenant == c.Tenant && l.lends(other)
		if _, isIdle := l.idleSince(other); (lends || isIdle) && !other.InGroup() {
			obtainable.Add(other.plan.Take)
			hasLender = hasLender || lends
		}
	}
	fits := func(name string) bool { return c.Need[name] <= min(obtainable[name], l.node.Capacity[name]) }
	return hasLender && fits(yr.CPU) && fits(yr.Memory) && l.FitsEmptyNode(c) && l.quotaRefusal(c, nil) == nil
}

// IsFirstOfWorkload reports whether a claim is for a worker without which a service, a task queue or an actor class can do
// nothing, because it has no worker or because they all wait. Any waiting worker of the tenant lends to it.
func (c *Claim) IsFirstOfWorkload() bool {
	return c.Options.GetServesOthers() && !c.Options.GetFurther()
}
