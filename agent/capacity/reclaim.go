package capacity

import (
	"slices"
	"time"

	"yr/pkg/yr"
	"yr/scheduler"
	"yr/scheduler/fair"
)

// Taking resources back: from idle pool workers, from instances that their workload has offered, and by preemption.

const (
	// reportIdleAfter is how long a pool worker must be idle before other nodes count on its resources, and before
	// an owner with a larger share may have them. The gaps between a program's calls are shorter.
	reportIdleAfter = 100 * time.Millisecond
	// scaleUpAfter is how old an offer must be before it goes to a workload's additional worker, or to a program with a
	// larger share. Otherwise a service would lose its instance in every gap between two requests.
	scaleUpAfter = 2 * time.Second
	// maxReclaimed bounds the waiting workers for which idle ones are stopped at once.
	maxReclaimed = 64
)

// offer is an idle instance that its workload would stop for others.
type offer struct {
	since  time.Time
	wanted func() // nil once it was called
}

func (o *offer) accept() {
	o.wanted()
	o.wanted = nil
}

// Offer declares an instance idle, or withdraws that if wanted is nil. wanted is called once, under the lock, if waiting
// work needs the resources. The workload then stops the instance or withdraws the offer.
func (l *Ledger) Offer(instance yr.ID, wanted func()) {
	delete(l.offers, instance)
	if wanted != nil {
		l.offers[instance] = &offer{l.loop.Now(), wanted}
	}
	l.Changed()
	l.ReportSoon()
}

func (l *Ledger) withoutIdle() (node scheduler.Node) {
	for _, c := range l.claims {
		since, idle := c.Holder.IdleSince()
		if !c.InGroup() && (idle && l.loop.Since(since) >= reportIdleAfter || l.offers[c.Instance] != nil) {
			if node.ID == "" {
				node = l.snapshot()
			}
			node.Give(c.plan)
		}
	}
	return node
}

// idleSince covers idle pool workers and open offers.
func (l *Ledger) idleSince(c *Claim) (time.Time, bool) {
	if o := l.offers[c.Instance]; o != nil {
		return o.since, o.wanted != nil && !c.ending
	}
	return c.Holder.IdleSince()
}

// leavesSoon reports whether a worker's resources are about to be free for anyone. A program's instance may take long to exit.
func (l *Ledger) leavesSoon(c *Claim) bool {
	if c.yieldsTo != nil && c.yieldsTo.planned {
		return false
	}
	if o := l.offers[c.Instance]; o != nil {
		return c.ending || o.wanted == nil
	}
	return c.ending && (c.Instance.IsZero() || c.Options.GetPlacement() != "")
}

// mayReclaim reports whether c may have the resources of an idle worker.
func (l *Ledger) mayReclaim(c, other *Claim) bool {
	switch since, idle := l.idleSince(other); {
	case !idle || other.Bundle.Group != c.Bundle.Group:
		return false
	case other.Instance.IsZero():
		return c.First || c.Queue == "" || l.loop.Since(since) >= reportIdleAfter || l.usage.MayTake(c.Owner, c.Need, other.Owner, other.plan.Take, fair.Over)
	case c.Options.GetFurther(), c.Queue != "" && l.usage.Compare(c.Owner, other.Owner) >= 0:
		return l.loop.Since(since) >= scaleUpAfter
	}
	return true
}

// reclaim stops as few idle workers as a claim and its waiting equals need, the oldest first, and none if that would not
// help. It reports whether the claim will fit.
func (l *Ledger) reclaim(c *Claim, acceptOffers bool) bool {
	node, k, q := l.snapshot(), l.queue.classes[c.key()], withoutAffinity(c.Request())
	var idle []*Claim
	for _, other := range l.claims {
		if l.leavesSoon(other) || other.ending && k != nil && other.yieldsTo == k {
			node.Give(other.plan)
		} else if (acceptOffers || other.Instance.IsZero()) && l.mayReclaim(c, other) {
			idle = append(idle, other)
		}
	}
	l.sortByIdleTime(idle)
	wanted := 1
	if k != nil && !acceptOffers && len(idle) > 0 {
		wanted = min(max(1, k.wanted()), maxReclaimed)
	}
	for i := range wanted {
		for _, victim := range l.choose(node, q, idle) {
			node.Give(victim.plan)
			idle = without(idle, victim)
			l.stop(victim)
		}
		plan := scheduler.Place(l.state(node), q)
		if plan.Verdict != scheduler.Placed {
			return i > 0
		}
		node.Take(plan)
	}
	return true
}

func (l *Ledger) sortByIdleTime(idle []*Claim) {
	slices.SortFunc(idle, func(a, b *Claim) int {
		sinceA, _ := l.idleSince(a)
		sinceB, _ := l.idleSince(b)
		return sinceA.Compare(sinceB)
	})
}

// choose returns as few of the candidates as a request needs, and prefers the first. It returns none if all would not do.
func (l *Ledger) choose(node scheduler.Node, q scheduler.Request, candidates []*Claim) (chosen []*Claim) {
	running := make([]scheduler.Running, len(candidates))
	for i, c := range candidates {
		running[i] = scheduler.Running{Node: node.ID, Tenant: q.Tenant, Priority: i, Plan: c.plan}
	}
	q.Priority = len(running)
	for _, victim := range scheduler.Preempt(l.state(node), q, running) {
		chosen = append(chosen, candidates[victim.Priority])
	}
	return chosen
}

func (l *Ledger) stop(idle *Claim) {
	if o := l.offers[idle.Instance]; o != nil {
		o.accept()
	} else {
		idle.Holder.Evict(yr.OK, "others needed its room")
	}
}

// stopIdle stops the pool worker that has been idle longest, outside resource groups.
func (l *Ledger) stopIdle() (stopped bool) {
	var victim *Claim
	var oldest time.Time
	for _, c := range l.claims {
		if since, idle := c.Holder.IdleSince(); idle && !c.InGroup() && (victim == nil || since.Before(oldest)) {
			victim, oldest = c, since
		}
	}
	if victim != nil {
		l.stop(victim)
	}
	return victim != nil
}

// ReclaimAny frees some resources for a resource group that does not fit, and reports whether it has stopped a pool
// worker. Otherwise it accepts the oldest offer, unless an accepted one is still pending.
func (l *Ledger) ReclaimAny() bool {
	if l.stopIdle() {
		return true
	}
	var oldest *offer
	for _, o := range l.offers {
		if o.wanted == nil {
			return false
		}
		if oldest == nil || o.since.Before(oldest.since) {
			oldest = o
		}
	}
	if oldest != nil {
		oldest.accept()
	}
	return false
}

// AcceptOffers stops offered instances for a claim, and reports whether the claim will fit.
func (l *Ledger) AcceptOffers(c *Claim) (fits bool) {
	if len(l.offers) > 0 && !c.InGroup() {
		l.withHeld(c, func() bool {
			fits = l.reclaim(c, true)
			return false
		})
	}
	return fits
}

// Preempt makes a claim fit by accepting offers, or else by evicting preemptible workers of a lower priority.
func (l *Ledger) Preempt(c *Claim) {
	if l.AcceptOffers(c) || !l.opt.Preemption || l.priority(c.Options) == 0 {
		return
	}
	node := l.snapshot()
	var running []scheduler.Running
	for _, other := range l.claims {
		if other.ending {
			node.Give(other.plan)
		} else if other.Options.GetPreemptible() {
			running = append(running, scheduler.Running{ID: other.ID, Node: node.ID, Tenant: other.Tenant, Priority: l.priority(other.Options), Plan: other.plan})
		}
	}
	q := withoutAffinity(c.Request())
	if l.fits(node, q) {
		return
	}
	for _, victim := range scheduler.Preempt(l.state(node), q, running) {
		l.claims[victim.ID].Holder.Evict(yr.InstanceEvicted, "work with a higher priority needed its room")
	}
}
