// Package rebalance decides which instances move by load. It does no I/O.
//
// A spare node belongs to a pool that is above its minimum. Spare nodes are emptied, and the load of the other nodes is
// leveled. No instance moves back and forth: packing goes only to nodes that are not spare or have more instances, and
// leveling never involves a spare node and always lowers the higher of two loads.
package rebalance

import (
	"cmp"
	"maps"
	"slices"

	"yr/pkg/yr"
)

const (
	// MaxMoves limits a plan. Each node takes part in at most one of its moves.
	MaxMoves = 16
	// minGap is the difference between two loads from which they are leveled.
	minGap = 0.2
	// epsilon absorbs the rounding of fractional resources.
	epsilon = 1e-9
)

type node struct {
	id             yr.Node
	capacity, free map[string]float64
	instances      []yr.InstanceView // the movable ones
	load           float64
	spare          bool
	planned        bool // it takes part in a move
}

// loadWith returns the largest reserved fraction of any resource, after a need was added (1) or removed (-1).
func (n *node) loadWith(need map[string]float64, sign float64) (load float64) {
	for name, capacity := range n.capacity {
		if capacity > 0 {
			load = max(load, (capacity-n.free[name]+sign*need[name])/capacity)
		}
	}
	return load
}

// fits reports whether a need fits beside what is promised.
func (n *node) fits(need, promised map[string]float64) bool {
	for name, amount := range need {
		if amount+promised[name] > n.free[name]+epsilon {
			return false
		}
	}
	return true
}

// Plan returns the next moves. minimums has the least number of nodes of each pool.
func Plan(views []yr.NodeView, instances []yr.InstanceView, minimums map[string]int) (moves []yr.Move) {
	nodes := readyNodes(views, instances, minimums)
	plan := func(choose func(from *node, before []*node) (yr.ID, *node)) {
		for i, from := range slices.Backward(nodes) {
			if from.planned || len(from.instances) == 0 || len(moves) == MaxMoves {
				continue
			}
			if instance, to := choose(from, nodes[:i]); to != nil {
				from.planned, to.planned = true, true
				moves = append(moves, yr.Move{Instance: instance, From: from.id, To: to.id})
			}
		}
	}
	slices.SortFunc(nodes, byPreference)
	plan(pack)
	plan(level)
	return moves
}

// byPreference orders nodes as targets: those that are not spare by load, and then the spare ones, fullest first.
func byPreference(a, b *node) int {
	switch {
	case a.spare && b.spare:
		return cmp.Or(cmp.Compare(len(b.instances), len(a.instances)), cmp.Compare(a.id, b.id))
	case a.spare:
		return 1
	case b.spare:
		return -1
	}
	return cmp.Or(cmp.Compare(a.load, b.load), cmp.Compare(a.id, b.id))
}

func readyNodes(views []yr.NodeView, instances []yr.InstanceView, minimums map[string]int) (nodes []*node) {
	views = slices.DeleteFunc(slices.Clone(views), func(v yr.NodeView) bool { return !v.State.AcceptsWork() })
	movable, counted := map[yr.Node][]yr.InstanceView{}, map[string]int{}
	for _, in := range instances {
		if in.Movable {
			movable[in.Node] = append(movable[in.Node], in)
		}
	}
	for _, v := range views {
		counted[v.Labels[yr.PoolLabel]]++
	}
	for _, v := range views {
		pool := v.Labels[yr.PoolLabel]
		n := &node{id: v.ID, capacity: v.Capacity, free: map[string]float64{}, instances: movable[v.ID]}
		maps.Copy(n.free, v.Available)
		maps.Copy(n.free, v.Obtainable)
		n.load, n.spare = n.loadWith(nil, 0), pool != "" && counted[pool] > minimums[pool]
		nodes = append(nodes, n)
	}
	return nodes
}

// pack returns the first move off a spare node, if everything on that node can move and fits on the targets.
func pack(from *node, targets []*node) (instance yr.ID, to *node) {
	total := map[string]float64{}
	for _, in := range from.instances {
		add(total, in.Resources)
	}
	if !from.spare || from.loadWith(total, -1) > epsilon {
		return instance, nil
	}
	promised := map[*node]map[string]float64{}
	for _, in := range from.instances {
		at := slices.IndexFunc(targets, func(n *node) bool { return !n.planned && n.fits(in.Resources, promised[n]) })
		if at < 0 {
			return instance, nil
		}
		target := targets[at]
		if to == nil {
			instance, to = in.ID, target
		}
		if promised[target] == nil {
			promised[target] = map[string]float64{}
		}
		add(promised[target], in.Resources)
	}
	return instance, to
}

func add(sum, amounts map[string]float64) {
	for name, amount := range amounts {
		sum[name] += amount
	}
}

// level returns a move after which both nodes have less load than the source has now.
func level(from *node, targets []*node) (yr.ID, *node) {
	for _, to := range targets {
		if from.spare || from.load-to.load < minGap {
			break
		}
		if to.planned {
			continue
		}
		for _, in := range from.instances {
			higher := max(from.loadWith(in.Resources, -1), to.loadWith(in.Resources, 1))
			if higher < from.load-epsilon && to.fits(in.Resources, nil) {
				return in.ID, to
			}
		}
	}
	return yr.ID{}, nil
}
