package scheduler

// Work that waits for resources, and how node pools affect its placement.

import (
	"slices"
	"time"

	"yr/pkg/yr"
)

// Demand is equal workers, or a resource group, that wait for resources.
type Demand struct {
	Kind, Name string // see yr.DemandView
	Shape      Group  // a worker is a group of one bundle
	Count      int    // of workers or groups
	Waiting    int    // calls that wait for the workers; Count for other kinds
	Age        time.Duration
}

// KindGroup is the kind of a resource group's demand.
const KindGroup = "group"

// Tenant returns whose work it is.
func (d *Demand) Tenant() yr.Tenant { return d.Shape.Bundles[0].Tenant }

// Need returns the resources of one worker, or of all bundles.
func (d *Demand) Need() yr.Resources {
	total := yr.Resources{}
	for i := range d.Shape.Bundles {
		total.Add(d.Shape.Bundles[i].Need)
	}
	return total
}

// InPool reports whether the node is removed when it is idle.
func (n *Node) InPool() bool { return yr.IsTemporary(n.Labels) }

// pack chooses a node such that pools can shrink: the emptiest node outside the pools, or else the fullest pool node
// among the smallest. Spreading a little work over all nodes would keep all of them running.
func (s *State) pack(choice set, n *need) (node int, its room) {
	node = -1
	var best [4]float64
	for i := range choice.from(0) {
		candidate := &s.Nodes[i]
		room, ok := fits(candidate, n)
		if !ok {
			continue
		}
		rank := [4]float64{3: -score(candidate, room)}
		if candidate.InPool() {
			size := candidate.Capacity
			rank = [4]float64{float64(1 + len(candidate.Devices)), size[yr.CPU].Float(), size[yr.Memory].Float(), -rank[3]}
		}
		if node < 0 || slices.Compare(rank[:], best[:]) < 0 {
			node, its, best = i, room, rank
		}
	}
	return node, its
}
