package capacity

import (
	"slices"
	"time"

	"yr/pkg/yr"
	"yr/scheduler"
)

// Taking resources back: from idle pool workers, from instances that their workload has offered, and by preemption.

const (
	// reportIdleAfter is how long a pool worker must be idle before other nodes count on its resources.
	reportIdleAfter = 100 * time.Millisecond
	// scaleUpAfter is how old an offer must be before a workload may take it for an additional worker. Otherwise two
	// workloads would take each other's only worker in every gap between two requests.
	scaleUpAfter = 2 * time.Second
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

// fitsSoon reports whether a claim fits once the pool workers that are being stopped have exited.
func (l *Ledger) fitsSoon(c *Claim) bool {
	free := l.Free().Clone()
	free.Add(l.leaving)
	if !c.InGroup() {
		_, fits := free.Fits(c.Need)
		return fits
	}
	for b := range l.groups.Here() {
		if _, fits := free.Fits(inBundle(c.Need, b)); fits && c.MayUse(b) {
			return true
		}
	}
	return false
}

// stopIdle stops the pool worker that has been idle longest, in a resource group or outside all of them.
func (l *Ledger) stopIdle(group yr.ID) (stopped bool) {
	var victim *Claim
	var oldest time.Time
	for _, c := range l.claims {
		if since, idle := c.Holder.IdleSince(); idle && c.Bundle.Group == group && (victim == nil || since.Before(oldest)) {
			victim, oldest = c, since
		}
	}
	if victim != nil {
		victim.Holder.Evict(yr.OK, "others needed its room")
	}
	return victim != nil
}

// ReclaimAny frees some resources for a resource group that does not fit, and reports whether it has stopped a pool
// worker. Otherwise it accepts the oldest offer, unless an accepted one is still pending.
func (l *Ledger) ReclaimAny() bool {
	if l.stopIdle(yr.ID{}) {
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

// AcceptOffers accepts as few offers as a claim needs, the oldest first, and reports whether the claim will fit.
func (l *Ledger) AcceptOffers(c *Claim) bool {
	if len(l.offers) == 0 || c.InGroup() {
		return false
	}
	node := l.snapshot()
	var offered []scheduler.Running
	for _, other := range l.claims {
		switch o := l.offers[other.Instance]; {
		case other.ending, o != nil && o.wanted == nil:
			node.Give(other.plan)
		case o != nil && (!c.Options.GetFurther() || l.loop.Since(o.since) >= scaleUpAfter):
			offered = append(offered, scheduler.Running{ID: other.Instance, Node: node.ID, Tenant: c.Tenant, Plan: other.plan})
		}
	}
	slices.SortFunc(offered, func(a, b scheduler.Running) int { return l.offers[a.ID].since.Compare(l.offers[b.ID].since) })
	for i := range offered {
		offered[i].Priority = i
	}
	q := withoutAffinity(c.Request())
	q.Priority = len(offered)
	if scheduler.Place(l.state(node), q).Verdict == scheduler.Placed {
		return true
	}
	victims := scheduler.Preempt(l.state(node), q, offered)
	for _, victim := range victims {
		l.offers[victim.ID].accept()
	}
	return len(victims) > 0
}

// Preempt makes a claim fit by accepting offers, or else by evicting preemptible workers of a lower priority.
func (l *Ledger) Preempt(c *Claim) {
	if l.AcceptOffers(c) || !l.opt.Preemption || l.Priority(c.Options) == 0 {
		return
	}
	node := l.snapshot()
	var running []scheduler.Running
	for _, other := range l.claims {
		if other.ending {
			node.Give(other.plan)
		} else if other.Options.GetPreemptible() {
			running = append(running, scheduler.Running{ID: other.ID, Node: node.ID, Tenant: other.Tenant, Priority: l.Priority(other.Options), Plan: other.plan})
		}
	}
	q := withoutAffinity(c.Request())
	if scheduler.Place(l.state(node), q).Verdict == scheduler.Placed {
		return
	}
	for _, victim := range scheduler.Preempt(l.state(node), q, running) {
		l.claims[victim.ID].Holder.Evict(yr.InstanceEvicted, "work with a higher priority needed its room")
	}
}
