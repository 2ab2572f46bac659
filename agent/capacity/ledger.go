// Package capacity owns a node's resources, and decides who gets the next worker.
//
// It tracks what is free and who waits, applies quotas, and takes resources back from workers that are idle or over
// their share. Packages scheduler and fair make the choices. Methods need the loop's lock unless they say otherwise.
package capacity

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"yr/agent/groups"
	"yr/agent/loop"
	"yr/agent/peers"
	"yr/pkg/quota"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/scheduler"
	"yr/scheduler/fair"
)

// maxTaken bounds the placements that one report confirms to the leader.
const maxTaken = 4096

// Cluster is the leader's scheduler. Only Kick never blocks.
type Cluster interface {
	// Kick has the node's next report sent soon.
	Kick()
	// Schedule finds a node for a worker.
	Schedule(ctx context.Context, r scheduler.Request) (scheduler.Plan, error)
	// ScheduleGroup finds nodes for all bundles of a resource group, or for none.
	ScheduleGroup(ctx context.Context, g scheduler.Group) (scheduler.GroupPlan, error)
}

// Options configure a Ledger.
type Options struct {
	NodeIP      string
	Resources   yr.Resources
	Labels      map[string][]string
	Devices     map[string][]int // the IDs of accelerators, by resource name
	Cluster     Cluster          // nil on a standalone node
	Quotas      *quota.Ledger    // nil: tenants have none
	Groups      groups.Host
	MaxPriority int // 0: priorities are ignored
	Preemption  bool
}

// Ledger is the resources of a node.
type Ledger struct {
	loop  *loop.Loop
	peers *peers.Table
	opt   Options

	node     scheduler.Node
	groups   *groups.Table
	claims   map[yr.ID]*Claim         // of the workers on this node
	usage    *fair.Usage              // of the claims that are not ending
	offers   map[yr.ID]*offer         // by instance
	yielders map[yr.ID]func()         // by instance
	promised map[yr.ID]scheduler.Plan // by placement
	taken    []yr.ID                  // placements of the leader that the next report confirms

	queue      queue
	handovers  []*class
	responses  map[classKey]response
	holderText map[yr.Tenant]string // a cache of describeHolders
}

// New returns the ledger of an empty node.
func New(lp *loop.Loop, p *peers.Table, opt Options) *Ledger {
	l := &Ledger{
		loop: lp, peers: p, opt: opt, usage: fair.NewUsage(opt.Resources.Clone()), queue: queue{classes: make(map[classKey]*class)},
		yielders: make(map[yr.ID]func()), responses: make(map[classKey]response), holderText: make(map[yr.Tenant]string),
		node:   scheduler.Node{ID: lp.Node, Capacity: opt.Resources, Available: opt.Resources.Clone(), Labels: opt.Labels},
		claims: make(map[yr.ID]*Claim), offers: make(map[yr.ID]*offer), promised: make(map[yr.ID]scheduler.Plan),
	}
	for _, name := range slices.Sorted(maps.Keys(opt.Devices)) {
		kind, rest, _ := strings.Cut(name, "/")
		for _, id := range opt.Devices[name] {
			l.node.Devices = append(l.node.Devices, scheduler.Device{Type: kind, Model: strings.TrimSuffix(rest, "/count"), ID: id, Free: yr.Amount(1)})
		}
	}
	l.groups = groups.New(groups.Options{Host: opt.Groups, Node: lp.Node, NodeIP: opt.NodeIP, Tag: lp.Tag, Capacity: &l.node, Alone: p.Standalone()})
	return l
}

// Groups returns the resource groups, whose bundles are reserved in this ledger.
func (l *Ledger) Groups() *groups.Table { return l.groups }

// priority is the strict priority of work with these options, or 0 if the cluster has no priorities.
func (l *Ledger) priority(o *wirepb.Options) int {
	if l.opt.MaxPriority == 0 {
		return 0
	}
	return int(o.GetPriority())
}

// Free returns the unused resources. The caller must not change them.
func (l *Ledger) Free() yr.Resources { return l.node.Available }

// SetCordoned keeps new workers off this node, or admits them again.
func (l *Ledger) SetCordoned(cordoned bool) { l.node.Cordoned, l.queue.changed = cordoned, true }

// Cordoned returns the value of SetCordoned.
func (l *Ledger) Cordoned() bool { return l.node.Cordoned }

// ReportSoon informs the leader of a change without waiting for the next heartbeat.
func (l *Ledger) ReportSoon() {
	if l.opt.Cluster != nil {
		l.opt.Cluster.Kick()
	}
}

// Confirm lets the leader drop its reservation for a placement, because this node's next report accounts for it.
func (l *Ledger) Confirm(placement yr.ID) {
	if l.opt.Cluster != nil && len(l.taken) < maxTaken && !placement.IsZero() {
		l.taken = append(l.taken, placement)
	}
}

// Report is the node's resources as the leader learns them.
type Report struct {
	Available yr.Resources
	Devices   []scheduler.Device
	Running   map[scheduler.Label]int // the labels of the workers
	Bundles   yr.Resources            // reserved for resource groups
	Taken     []yr.ID                 // the placements that were confirmed since the last report
	Idle      scheduler.Node          // the node without its idle workers; zero if there are none
}

// Report returns the next report.
func (l *Ledger) Report() Report {
	node := l.snapshot()
	r := Report{Available: node.Available, Devices: node.Devices, Running: node.Running, Bundles: node.Capacity.Clone(), Taken: l.taken, Idle: l.withoutIdle()}
	for name := range l.opt.Resources {
		delete(r.Bundles, name)
	}
	l.taken = nil
	return r
}

// snapshot returns a copy of the node that a trial placement may change.
func (l *Ledger) snapshot() scheduler.Node {
	node := l.node
	node.Available, node.Running, node.Devices = node.Available.Clone(), maps.Clone(node.Running), slices.Clone(node.Devices)
	return node
}

// Check verifies that the free and the used resources add up to the node's total.
func (l *Ledger) Check() error {
	used := yr.Resources{}
	for _, c := range l.claims {
		used.Add(c.plan.Take)
		if c.lent {
			used.Sub(c.cpu())
		}
	}
	for _, plan := range l.promised {
		used.Add(plan.Take)
	}
	for _, k := range l.handovers {
		for _, plan := range k.held {
			used.Add(plan.Take)
		}
	}
	for _, reserved := range l.groups.Here() {
		used.Add(reserved)
	}
	for name, total := range l.node.Capacity {
		if free := l.Free()[name]; free+used[name] != total {
			return fmt.Errorf("resource %s: %s free and %s used do not make %s", name, free, used[name], total)
		}
	}
	return nil
}
