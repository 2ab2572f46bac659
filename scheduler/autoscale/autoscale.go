// Package autoscale decides which nodes to add to pools and which to remove. It is a pure function of the pools, the
// nodes and the unmet demand: it does no I/O and reads no clock. master/pools carries its decisions out.
//
// Decide packs the demand onto the nodes, the largest work first and each on the first node with room. It adds a node
// only for work that found none. Nodes that are starting count as empty nodes, so a decision is not made twice.
package autoscale

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"yr/pkg/quota"
	"yr/pkg/yr"
	"yr/scheduler"
)

// Pool is a node pool and the state of its provider.
type Pool struct {
	yr.Pool
	Paused bool // it may not grow now, because its provider has failed or a user has paused it
}

// State says whether a node can take work.
type State int

// The states.
const (
	Ready       State = iota
	Draining          // it is being removed, which can be cancelled
	Starting          // it was requested, and has not reported yet
	Unavailable       // it takes no work, but counts towards its pool's maximum
	Leaving           // like Unavailable, but it drains after a notice or by hand
)

// Node is a node of the cluster, or a machine that will become one.
type Node struct {
	scheduler.Node // of a starting node only the ID is read
	scheduler.Occupancy
	Pool    string // empty outside the pools
	State   State
	IdleFor time.Duration // since work last used it, or a decision last needed it
}

// Input is what a decision is made on. Decide does not change it.
type Input struct {
	Pools  []Pool
	Nodes  []Node // starting nodes in the order of their requests
	Demand []scheduler.Demand
	Quotas map[yr.Tenant]quota.Limits // what is left of them; other tenants have no limits
	// DataMoving says that a drain has just moved data. Reports of different ages could then show more room than there is.
	DataMoving bool
}

// Outcome says what stands between a demand and its resources.
type Outcome int

// The outcomes. A demand for several workers has the last one that applies to any of them.
const (
	HasRoom   Outcome = iota // on a present node
	NeedsNode                // that is starting, or is added by this decision
	PoolFull                 // the pools that could hold it may not grow
	NoPool                   // could hold it
	OverQuota
	InBundle // it waits inside a resource group, which no new node enlarges
)

// Decision is what to change.
type Decision struct {
	Add      []string  // a pool's name for each new node, in the order in which they must be listed from now on
	Remove   []yr.Node // ready or starting nodes
	Resume   []yr.Node // draining nodes that are needed again
	Needed   []yr.Node // all pool nodes that the demand is packed onto
	Full     []yr.Node // nodes that stay only because data would have no room
	Outcomes []Outcome // of each demand
}

// Decide returns the nodes to add and remove.
func Decide(in Input) Decision {
	p := newPacking(in)
	d := Decision{Remove: p.removeExcess(), Outcomes: make([]Outcome, len(in.Demand))}
	p.growToMinimums()
	for _, i := range largestFirst(in.Demand) {
		d.Outcomes[i] = p.place(&in.Demand[i])
	}
	p.resumeForMinimums()
	p.growForData(in.Nodes)
	d.Remove = slices.Concat(d.Remove, p.removeIdle(), p.consolidate())
	for _, b := range p.bins {
		switch {
		case b.pool == nil:
		case b.added:
			d.Add = append(d.Add, b.pool.Name)
		case b.uses > 0:
			d.Needed = append(d.Needed, b.ID)
			if b.state == Draining {
				d.Resume = append(d.Resume, b.ID)
			}
		}
	}
	d.Full = p.full
	return d
}

// largestFirst returns the indexes of the demand in the order of packing.
func largestFirst(demand []scheduler.Demand) []int {
	order, sizes := make([]int, len(demand)), make([][]yr.Milli, len(demand))
	for i := range demand {
		order[i], sizes[i] = i, sizeOf(demand[i].Need())
	}
	slices.SortStableFunc(order, func(a, b int) int {
		byPriority := cmp.Compare(demand[b].Shape.Bundles[0].Priority, demand[a].Shape.Bundles[0].Priority)
		return cmp.Or(byPriority, slices.Compare(sizes[b], sizes[a]))
	})
	return order
}

// sizeOf returns a key that orders resources by accelerators, kinds of resources, CPU and memory.
func sizeOf(r yr.Resources) []yr.Milli {
	return []yr.Milli{accelerators(r), yr.Milli(len(r)), r[yr.CPU], r[yr.Memory]}
}

func accelerators(r yr.Resources) (count yr.Milli) {
	for name, amount := range r {
		if scheduler.DeviceType(name) != "" {
			count += amount
		}
	}
	return count
}

// EmptyNode returns a new node of a pool.
func EmptyNode(p *yr.Pool, id yr.Node) scheduler.Node {
	node := scheduler.Node{ID: id, Capacity: p.Resources, Available: p.Resources.Clone(), Labels: p.Labels}
	for _, name := range slices.Sorted(maps.Keys(p.Resources)) {
		kind := scheduler.DeviceType(name)
		if kind == "" {
			continue
		}
		model := strings.TrimSuffix(strings.TrimPrefix(name, kind+"/"), "/count")
		for i := range int(p.Resources[name].Float()) {
			node.Devices = append(node.Devices, scheduler.Device{Type: kind, Model: model, ID: i, Free: yr.Amount(1)})
		}
	}
	return node
}

// Candidates returns the names of the pools that may grow for some part of a worker or a group.
func Candidates(pools []Pool, shape scheduler.Group) (names []string) {
	p := newPacking(Input{Pools: pools})
	for _, part := range p.partsOf(shape) {
		for _, candidate := range part.pools {
			if !slices.Contains(names, candidate.Name) {
				names = append(names, candidate.Name)
			}
		}
	}
	return names
}

// Feasible reports whether a worker or a group would fit if the nodes were empty and the pools at their maximum.
func Feasible(pools []Pool, nodes []scheduler.Node, shape scheduler.Group) bool {
	in := Input{Demand: []scheduler.Demand{{Shape: shape, Count: 1}}}
	for _, pool := range pools {
		pool.Min, pool.Paused = 0, false
		in.Pools = append(in.Pools, pool)
	}
	for i := range nodes {
		if !nodes[i].InPool() {
			in.Nodes = append(in.Nodes, Node{Node: nodes[i].Empty()})
		}
	}
	return Decide(in).Outcomes[0] <= NeedsNode
}
