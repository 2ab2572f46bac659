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
	if old := l.offers[instance]; old != nil && old.wanted == nil { // waiting work has counted on its resources
		l.Changed()
	}
	delete(l.offers, instance)
	l.ReportSoon()
	if wanted == nil {
		return
	}
	l.offers[instance] = &offer{l.loop.Now(), wanted}
	if c := l.instances[instance]; c != nil {
		l.addReclaimable(c)
		if l.queue.waiting > 0 {
			l.OfferIdle(c)
		}
	}
}

func (l *Ledger) withoutIdle() (node scheduler.Node) {
	for _, c := range l.reclaimable() {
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
	case !idle || other.answering || other.Bundle.Group != c.Bundle.Group:
		return false
	case c.Queue != "" && c.Owner == other.Owner && c.Peer == other.Peer: // a pool would replace its own warm worker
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
	node, k, fit := l.snapshot(), l.queue.classes[c.key()], c.fit()
	var idle []*Claim
	for _, other := range l.reclaimable() {
		if l.leavesSoon(other) || l.givesWayTo(other, k) && (other.ending || c.forBundles()) {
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
		for _, victim := range choose(node, fit, idle) {
			node.Give(victim.plan)
			idle = without(idle, victim)
			if c.forBundles() { // a group has no ticket with which it could compete for the freed resources
				victim.yieldsTo, victim.yieldedAt = k, l.loop.Now()
			}
			l.stop(victim)
		}
		plans := fit(node)
		if plans == nil {
			return i > 0
		}
		for _, plan := range plans {
			node.Take(plan)
		}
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

// choose returns as few of the candidates as must exit for a fit, and prefers the first. It returns none if all would not do.
func choose(node scheduler.Node, fit scheduler.Fit, candidates []*Claim) (chosen []*Claim) {
	node = copyOf(node)
	exited := 0
	for ; fit(node) == nil; exited++ {
		if exited == len(candidates) {
			return nil
		}
		node.Give(candidates[exited].plan)
	}
	for _, c := range slices.Backward(candidates[:exited]) {
		node.Take(c.plan)
		if fit(node) == nil {
			node.Give(c.plan)
			chosen = append(chosen, c)
		}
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
	l.queue.visits += len(l.rows)
	for other := range l.workers {
		if other.ending {
			node.Give(other.plan)
		} else if other.Options.GetPreemptible() {
			running = append(running, scheduler.Running{ID: other.ID, Node: node.ID, Tenant: other.Tenant, Priority: l.priority(other.Options), Plan: other.plan})
		}
	}
	q := withoutAffinity(c.Request())
	if scheduler.NewFit(q)(node) != nil {
		return
	}
	for _, victim := range scheduler.Preempt(l.state(node), q, running) {
		l.rows[victim.ID].worker.Holder.Evict(yr.InstanceEvicted, "work with a higher priority needed its room")
	}
}
