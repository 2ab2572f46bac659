package capacity

// Rebuilding the reservations after a crash of the daemon. Each worker keeps the IDs of its own devices and of its
// bundle's, and reports them when it reconnects. Workers and bundles come back in any order.

import (
	"cmp"
	"maps"
	"slices"

	"yr/agent/groups"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/scheduler"
)

// Record writes what Restore needs into a worker's assignment.
func (l *Ledger) Record(c *Claim, a *wirepb.WorkerAssignment) {
	a.Devices = encodeDevices(c.plan.DeviceShares())
	if bundle := l.bundles[c.Bundle]; bundle != nil {
		a.BundleDevices = encodeDevices(bundle.plan.DeviceShares())
	}
}

// Restore reserves the resources and devices of a worker that has survived a restart of the daemon.
func (l *Ledger) Restore(c *Claim, a *wirepb.WorkerAssignment) {
	l.take(c, scheduler.Assign(l.node.ID, c.Request(), decodeDevices(a.GetDevices())))
	if len(a.GetBundleDevices()) > 0 {
		l.restored[c.Bundle] = decodeDevices(a.GetBundleDevices())
	}
}

// EndRecovery gives the bundles their final devices, now that all surviving workers have reported theirs.
func (l *Ledger) EndRecovery() {
	var inside, unassigned []*reservation
	for _, r := range slices.Collect(maps.Values(l.rows)) {
		switch {
		case r.purpose == forPromise: // it may have a survivor's device
			l.remove(r)
		case r.insideBundle() && l.bundles[r.bundle] == nil: // the worker is stopped, and keeps its devices until it exits
			l.remove(r)
			r.bundle = groups.Bundle{}
			r.plan = scheduler.Assign(l.node.ID, scheduler.Request{Need: r.worker.Need}, r.plan.DeviceShares())
			l.insert(r)
		case r.insideBundle():
			l.remove(r)
			inside = append(inside, r)
		}
	}
	for _, r := range slices.Collect(maps.Values(l.bundles)) {
		l.remove(r)
		if devices := l.restored[r.bundle]; devices != nil {
			r.plan = scheduler.Assign(l.node.ID, scheduler.Request{Need: r.plan.Take}, devices)
			l.insert(r)
		} else {
			unassigned = append(unassigned, r)
		}
	}
	clear(l.restored)
	failed := l.assignFreeDevices(unassigned)
	l.insert(inside...)
	for _, b := range failed {
		l.groups.Evict(b, "its devices were in use after a restart of the daemon of node "+string(l.node.ID))
	}
	l.ReportSoon()
	l.Changed()
}

// assignFreeDevices inserts bundles whose devices no worker has reported, and returns those for which too few are free.
func (l *Ledger) assignFreeDevices(bundles []*reservation) (failed []groups.Bundle) {
	devicesOf := func(r *reservation) (need yr.Resources, total yr.Milli) {
		need = yr.Resources{}
		for name, amount := range r.requested {
			if scheduler.DeviceType(name) != "" {
				need[name], total = amount, total+amount
			}
		}
		return need, total
	}
	slices.SortFunc(bundles, func(a, b *reservation) int { // the largest first, so that fractions fill the gaps
		_, sizeA := devicesOf(a)
		_, sizeB := devicesOf(b)
		return cmp.Compare(sizeB, sizeA)
	})
	for _, r := range bundles {
		need, _ := devicesOf(r)
		plan := l.placeDespiteCordon(need)
		if plan.Verdict != scheduler.Placed {
			failed = append(failed, r.bundle)
		}
		r.plan = scheduler.Assign(l.node.ID, scheduler.Request{Need: r.plan.Take}, plan.DeviceShares())
		l.insert(r)
	}
	return failed
}

func encodeDevices(devices []scheduler.Device) (list []*wirepb.DeviceShare) {
	for _, d := range devices {
		list = append(list, &wirepb.DeviceShare{Type: d.Type, Model: d.Model, Id: int64(d.ID), Thousandths: int64(d.Free)})
	}
	return list
}

func decodeDevices(list []*wirepb.DeviceShare) (devices []scheduler.Device) {
	for _, m := range list {
		devices = append(devices, scheduler.Device{
			Type: m.GetType(), Model: m.GetModel(), ID: int(m.GetId()), Free: yr.Milli(m.GetThousandths()),
		})
	}
	return devices
}
