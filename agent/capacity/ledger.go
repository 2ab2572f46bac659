// Package capacity owns a node's resources, and decides who gets the next worker.
//
// It tracks what is free and who waits, applies quotas, and takes resources back from workers that are idle or over
// their share. Packages scheduler and fair make the choices. Methods need the loop's lock unless they say otherwise.
package capacity

import (
	"context"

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

	table
	groups   *groups.Table
	offers   map[yr.ID]*offer                     // by instance
	yielders map[yr.ID]func()                     // by instance
	taken    []yr.ID                              // placements of the leader that the next report confirms
	restored map[groups.Bundle][]scheduler.Device // during recovery: the devices of bundles, as their workers report them

	queue      queue
	handovers  []*class
	demands    map[classKey]demand
	contenders map[yr.ID]*contender        // by group
	turns      map[fair.Owner][]*contender // the same; only the first maxContenders of an account send demands

	shortages map[classKey]shortage
	used      lastUse
}

// New returns the ledger of an empty node.
func New(lp *loop.Loop, p *peers.Table, opt Options) *Ledger {
	l := &Ledger{
		loop: lp, peers: p, opt: opt, table: newTable(lp.Node, &opt), queue: queue{classes: make(map[classKey]*class)},
		offers: make(map[yr.ID]*offer), yielders: make(map[yr.ID]func()), restored: make(map[groups.Bundle][]scheduler.Device),
		demands: make(map[classKey]demand), contenders: make(map[yr.ID]*contender), turns: make(map[fair.Owner][]*contender),
		shortages: make(map[classKey]shortage), used: lastUse{at: lp.Now(), immovable: lp.Now()},
	}
	l.groups = groups.New(groups.Options{
		Host: opt.Groups, Node: lp.Node, NodeIP: opt.NodeIP, Tag: lp.Tag, Capacity: l, Alone: p.Standalone(),
	})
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
func (l *Ledger) SetCordoned(cordoned bool) {
	l.node.Cordoned = cordoned
	l.Changed()
}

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
	Demand    []scheduler.Demand
}

// Report returns the next report.
func (l *Ledger) Report() Report {
	node := l.snapshot()
	r := Report{Available: node.Available, Devices: node.Devices, Running: node.Running, Bundles: node.Capacity.Clone(), Taken: l.taken, Idle: l.withoutIdle()}
	for name := range l.opt.Resources {
		delete(r.Bundles, name)
	}
	l.taken = nil
	r.Demand = l.Unmet()
	return r
}
