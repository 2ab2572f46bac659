package capacity

// The bundles of resource groups on this node, and the handovers that collect resources for them.

import (
	"maps"
	"slices"
	"strings"

	"yr/agent/groups"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/scheduler"
	"yr/scheduler/fair"
)

// ReserveBundle implements groups.Capacity.
func (l *Ledger) ReserveBundle(b groups.Bundle, owner fair.Owner, need yr.Resources) error {
	request := scheduler.Request{Need: need}
	plan, collected := l.takeCollected(b)
	if !collected {
		plan = scheduler.Place(l.state(l.node), request)
	}
	if l.loop.Recovering() { // the bundle was reserved before the restart; EndRecovery corrects its devices
		plan = scheduler.Assign(l.node.ID, request, plan.DeviceShares())
	} else if err := l.checkQuota(bundleClaim(owner, request)); err != nil {
		return err
	}
	if plan.Verdict != scheduler.Placed {
		return yr.E("reserve", yr.ResourceNotEnough, "%s", plan.Reason)
	}
	l.reserve(reservation{purpose: forBundle, owner: owner, plan: plan, bundle: b, requested: need})
	l.ReportSoon()
	return nil
}

// EndBundle implements groups.Capacity.
func (l *Ledger) EndBundle(b groups.Bundle) { l.setEnding(l.bundles[b]) }

// ReleaseBundle implements groups.Capacity.
func (l *Ledger) ReleaseBundle(b groups.Bundle) {
	l.remove(l.bundles[b])
	l.Changed()
	l.ReportSoon()
}

// bundleClaim returns a claim that stands for bundles instead of a worker.
func bundleClaim(owner fair.Owner, bundles ...scheduler.Request) *Claim {
	c := &Claim{Owner: owner, Need: yr.Resources{}, parts: bundles}
	for i := range bundles {
		c.Need.Add(bundles[i].Need)
	}
	return c
}

// collecting returns the class whose handover is for a group, or nil.
func (l *Ledger) collecting(group yr.ID) *class {
	for _, k := range l.handovers {
		if k.key.distinct == group {
			return k
		}
	}
	return nil
}

// takeCollected frees the resources that a handover holds for a bundle, and returns them.
func (l *Ledger) takeCollected(b groups.Bundle) (plan scheduler.Plan, found bool) {
	k := l.collecting(b.Group)
	if k == nil {
		return plan, false
	}
	i := slices.IndexFunc(k.held, func(r *reservation) bool { return r.bundle == b })
	if i >= 0 {
		plan = k.held[i].plan
		l.remove(k.held[i])
		k.held = slices.Delete(k.held, i, i+1)
	}
	if i < 0 || len(k.held) == 0 {
		l.endHandover(k)
	}
	return plan, i >= 0
}

// serveGroupDemand collects the bundles that a group's owner wants here, and responds with what the group could get on
// this node. It responds again when the bundles are collected.
func (l *Ledger) serveGroupDemand(group yr.ID, m *wirepb.Demand, respond func()) {
	var bundles []groups.Bundle
	var parts []scheduler.Request
	wanted := m.GetGroup().GetBundles()
	for _, index := range slices.Sorted(maps.Keys(wanted)) {
		bundles = append(bundles, groups.Bundle{Group: group, Index: int(index)})
		parts = append(parts, scheduler.Request{Need: yr.Thousandths(wanted[index].GetThousandths())})
	}
	c, k := bundleClaim(ownerOf(m), parts...), l.collecting(group)
	c.Distinct = group
	m.Response, m.Holders = true, l.describeHolders(c.Tenant)
	if !l.node.Cordoned {
		m.Group.Idle, m.Group.Obtainable = l.obtainableFor(c, k)
	}
	if c.forBundles() && !l.node.Cordoned {
		k = l.classOf(c)
		k.collected = k.collected && len(k.held) == len(bundles) && slices.Equal(k.bundles, bundles)
		k.claim, k.bundles, k.expectedUntil = c, bundles, l.loop.Now().Add(demandTTL)
		k.grant = func() {
			m.Granted = true
			respond()
		}
		l.collect(k)
		m.Granted = k.collected
	} else if k != nil {
		l.endHandover(k)
	}
	respond()
}

// obtainableFor returns what a group could get from idle workers alone, and from busy ones too. k is its class, or nil.
func (l *Ledger) obtainableFor(c *Claim, k *class) (idle, obtainable *wirepb.ResourceSet) {
	if k != nil {
		l.remove(k.held...)
		defer l.insert(k.held...)
	}
	node := l.withoutHandover(c, k)
	busy := l.allowedInSequence(l.busyRivals(c, k), func(other *Claim) bool {
		return l.usage.MayTake(c.Owner, nil, other.Owner, other.plan.Take, fair.Over)
	})
	emptied := withoutWorkers(node, busy)
	return outsideBundles(node), outsideBundles(emptied)
}

// outsideBundles encodes the free resources of a copy of the node, which it changes.
func outsideBundles(node scheduler.Node) *wirepb.ResourceSet {
	maps.DeleteFunc(node.Available, func(name string, _ yr.Milli) bool { return strings.Contains(name, "@") })
	devices := slices.DeleteFunc(node.Devices, func(d scheduler.Device) bool { return d.Bundle != "" })
	return &wirepb.ResourceSet{Thousandths: node.Available.Thousandths(), Devices: encodeDevices(devices)}
}

// collect has workers give way to a group's bundles.
func (l *Ledger) collect(k *class) {
	if !k.planned && !l.admitHandover(k) {
		l.dropIfUnused(k)
		return
	}
	if k.collected || l.holdBundles(k) {
		return
	}
	l.planHandover(k)
	if k.planned {
		l.remove(k.held...)
		l.reclaim(k.claim, true)
		l.insert(k.held...)
	}
}

// collectFreed completes the handovers of groups after a worker has exited.
func (l *Ledger) collectFreed() {
	for _, k := range l.handovers {
		if k.claim.forBundles() && !k.collected && l.holdBundles(k) {
			k.grant()
		}
	}
}

// holdBundles replaces what a handover holds by one reservation for each bundle, if all of them fit. Other work then
// cannot take the free part while the group waits for its other nodes.
func (l *Ledger) holdBundles(k *class) bool {
	l.remove(k.held...)
	plans := k.claim.fit()(l.node)
	if plans == nil {
		l.insert(k.held...)
		return false
	}
	k.held, k.collected = nil, true
	for i, plan := range plans {
		k.held = append(k.held, l.reserve(reservation{purpose: forHandover, owner: k.claim.Owner, plan: plan, bundle: k.bundles[i]}))
	}
	l.Changed()
	l.ReportSoon()
	return true
}
