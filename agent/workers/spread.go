package workers

import (
	"yr/agent/calls"
	"yr/agent/capacity"
	"yr/pkg/yr"
	"yr/scheduler"
)

// An instance that reserves nothing fits on every node, so all such instances would run on their creator's node.

// minSpreadCPU is in millicores. A node that should run no work declares 1.
const minSpreadCPU = 100

// spreads reports whether a worker is for such an instance, and nothing else decides about its node.
func (w *Worker) spreads(creator *calls.Caller) bool {
	if w.Instance.IsZero() || len(w.Need) > 0 || creator != nil && creator.Internal {
		return false
	}
	hasRules := len(w.Options.GetAffinities()) > 0 || len(w.Avoid) > 0 || w.Only != ""
	return !hasRules && !w.Assigned && !w.InGroup()
}

// leastUsedNode returns the node with CPUs to which this node has spread the fewest instances. This node wins a tie.
func (t *Table) leastUsedNode(w *Worker) yr.Node {
	best := t.loop.Node
	bestHasCPU := t.opt.Capacity.FitsEmptyNode(&capacity.Claim{Need: yr.Resources{yr.CPU: yr.Amount(minSpreadCPU)}})
	for n := range t.candidates {
		isBetter := n.Capacity[yr.CPU] >= yr.Amount(minSpreadCPU) && (!bestHasCPU || t.spread[n.ID] < t.spread[best])
		if isBetter && scheduler.Place(&scheduler.State{Nodes: []scheduler.Node{n}}, w.Request()).Verdict == scheduler.Placed {
			best, bestHasCPU = n.ID, true
		}
	}
	return best
}

func (t *Table) countSpread(w *Worker, change int) {
	if w.spreadTo == "" {
		return
	}
	t.spread[w.spreadTo] += change
	if t.spread[w.spreadTo] == 0 {
		delete(t.spread, w.spreadTo)
	}
}
