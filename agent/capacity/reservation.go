package capacity

// The table of reservations. Every hold on this node's resources is a row in it, and only this file changes the free
// resources and the owners' shares.

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"yr/agent/groups"
	"yr/pkg/yr"
	"yr/scheduler"
	"yr/scheduler/fair"
)

// purpose is what a reservation holds resources for.
type purpose int

const (
	forWorker   purpose = iota // a process
	forPromise                 // an instance that a workload is about to create
	forHandover                // waiting work to which other workers have given way
	forBundle                  // a bundle of a resource group, which offers the resources to the group's workers
)

// reservation is one hold on resources. While it is in the table, only the table changes its fields.
type reservation struct {
	id        yr.ID // of the worker or the placement; other reservations get a new one
	purpose   purpose
	owner     fair.Owner
	plan      scheduler.Plan // the amounts, device IDs and labels
	bundle    groups.Bundle  // that it is, that its worker runs in, or that its handover will become
	requested yr.Resources   // of a bundle: its need, which names accelerators by patterns
	created   time.Time
	worker    *Claim // nil unless the purpose is forWorker
	lent      bool   // its worker is blocked, and others may use the CPU
	ending    bool   // it will be released soon, and no longer counts towards shares and quotas
	running   bool   // its worker has not exited
	position  int    // the index of its worker in table.candidates plus one, or 0
}

// insideBundle reports whether the resources come out of a bundle, whose owner is charged for them already.
func (r *reservation) insideBundle() bool { return r.purpose == forWorker && !r.bundle.Group.IsZero() }

// charged reports whether the reservation counts towards its owner's share.
func (r *reservation) charged() bool { return !r.ending && !r.insideBundle() }

// cpu returns the reserved CPU, under its bundle's name if it has one.
func (r *reservation) cpu() yr.Resources {
	cpu := r.plan.Take.Clone()
	maps.DeleteFunc(cpu, func(name string, _ yr.Milli) bool { return name != yr.CPU && !strings.HasPrefix(name, yr.CPU+"@") })
	return cpu
}

// table is the reservations of a node. All other fields are derived from rows.
type table struct {
	rows       map[yr.ID]*reservation
	bundles    map[groups.Bundle]*reservation // the rows whose purpose is forBundle
	node       scheduler.Node                 // what is free
	usage      *fair.Usage                    // the sum of the charged rows
	holderText map[yr.Tenant]string           // a cache of describeHolders
	atShare    map[shareKey]bool              // a cache of hasItsShare
	instances  map[yr.ID]*Claim               // the newest worker of each instance
	candidates []*Claim                       // see reclaimable.go
}

func newTable(id yr.Node, opt *Options) table {
	node := scheduler.Node{ID: id, Capacity: opt.Resources, Available: opt.Resources.Clone(), Labels: opt.Labels}
	for _, name := range slices.Sorted(maps.Keys(opt.Devices)) {
		kind, model, _ := strings.Cut(strings.TrimSuffix(name, "/count"), "/")
		for _, id := range opt.Devices[name] {
			node.Devices = append(node.Devices, scheduler.Device{Type: kind, Model: model, ID: id, Free: yr.Amount(1)})
		}
	}
	return table{
		rows: make(map[yr.ID]*reservation), bundles: make(map[groups.Bundle]*reservation),
		node: node, usage: fair.NewUsage(opt.Resources.Clone()), holderText: make(map[yr.Tenant]string),
		atShare: make(map[shareKey]bool), instances: make(map[yr.ID]*Claim),
	}
}

// reserve adds a reservation that has no ID yet.
func (l *Ledger) reserve(r reservation) *reservation {
	r.id, r.created = l.loop.Tag.NewID(), l.loop.Now()
	l.insert(&r)
	return &r
}

func (t *table) insert(rows ...*reservation) {
	for _, r := range rows {
		t.rows[r.id] = r
		if r.purpose == forBundle {
			t.bundles[r.bundle] = r
			t.node.Reserve(r.plan, r.bundle.Group.String(), r.bundle.Index)
		} else {
			t.node.Take(r.plan)
		}
		if r.lent {
			t.node.Available.Add(r.cpu())
		}
		if r.charged() {
			t.usage.Add(r.owner, r.plan.Take)
		}
		t.sharesChanged()
	}
}

// remove undoes insert. It skips reservations that are not in the table, such as those of remote workers.
func (t *table) remove(rows ...*reservation) {
	for _, r := range rows {
		if t.rows[r.id] != r {
			continue
		}
		delete(t.rows, r.id)
		if r.purpose == forBundle {
			delete(t.bundles, r.bundle)
			t.node.Release(r.plan, r.bundle.Group.String(), r.bundle.Index)
		} else {
			t.node.Give(r.plan)
		}
		if r.lent {
			t.node.Available.Sub(r.cpu())
		}
		if r.charged() {
			t.usage.Remove(r.owner, r.plan.Take)
		}
		t.sharesChanged()
	}
}

func (t *table) sharesChanged() {
	clear(t.holderText)
	clear(t.atShare)
}

func (t *table) setLent(r *reservation, lent bool) {
	if lent && !r.lent {
		t.node.Available.Add(r.cpu())
	} else if !lent && r.lent {
		t.node.Available.Sub(r.cpu())
	}
	r.lent = lent
}

func (t *table) setEnding(r *reservation) {
	if t.rows[r.id] == r && r.charged() {
		t.usage.Remove(r.owner, r.plan.Take)
		t.sharesChanged()
	}
	r.ending = true
}

// workers yields the claims of the workers on this node.
func (t *table) workers(yield func(*Claim) bool) {
	for _, r := range t.rows {
		if r.worker != nil && !yield(r.worker) {
			return
		}
	}
}

// snapshot returns a copy of the node that a trial placement may change.
func (t *table) snapshot() scheduler.Node { return copyOf(t.node) }

func copyOf(node scheduler.Node) scheduler.Node {
	node.Available, node.Running, node.Devices = node.Available.Clone(), maps.Clone(node.Running), slices.Clone(node.Devices)
	return node
}

// Check verifies that the free resources, the devices and the shares are those that follow from the reservations,
// that no device is given out twice, and that no reservation of a handover has outlived it.
func (l *Ledger) Check() error {
	want := newTable(l.node.ID, &l.opt)
	want.insert(slices.Collect(maps.Values(l.bundles))...) // before the workers inside them
	for _, r := range l.rows {
		if r.purpose != forBundle {
			want.insert(r)
		}
		if c := r.worker; c != nil && c.position == 0 && !c.ending && l.isReclaimable(c) {
			return fmt.Errorf("worker %s is idle, and the ledger was not told", c.ID)
		}
		holds := func(k *class) bool { return slices.Contains(k.held, r) }
		if r.purpose == forHandover && !slices.ContainsFunc(l.handovers, holds) {
			return fmt.Errorf("%s is held for %s, which has no handover", r.plan.Take, r.owner.Account)
		}
	}
	for name := range l.node.Capacity {
		if free := l.Free()[name]; free != want.node.Available[name] {
			return fmt.Errorf("resource %s: %s is free, but the reservations leave %s", name, free, want.node.Available[name])
		}
	}
	if !l.usage.Equal(want.usage) {
		return fmt.Errorf("the shares are %v, but the reservations make %v", l.Holders(), want.usage.Holders())
	}
	if l.loop.Recovering() { // the devices of bundles are provisional
		return nil
	}
	for _, device := range l.node.Devices {
		if device.Free < 0 || !slices.Contains(want.node.Devices, device) {
			return fmt.Errorf("device %+v is overcommitted, or differs from the reservations: %+v", device, want.node.Devices)
		}
	}
	return nil
}
