package calls

import (
	"yr/agent/objects"
	"yr/pkg/yr"
	"yr/store"
)

// Where a call's arguments are. One transfer serves all calls that read an object, so each counts a share of its size.

// minLocalBytes is the size from which a transfer costs more than choosing a worker by its node.
const minLocalBytes = 1 << 20

// inputShares yields the objects that a call takes by value, and the call's share of their bytes.
func (c *Call) inputShares(yield func(*objects.Object, uint64) bool) {
	for i := range int(c.nvals) {
		o := c.table.objects.Get(c.deps.At(i))
		if o == nil || o.State != store.Ready {
			continue
		}
		if !yield(o, o.Size()/uint64(max(1, o.Holds()))) { //nolint:gosec,nolintlint // positive
			return
		}
	}
}

// PreferredNode returns the node that stores at least half of a queued call's large arguments, or "".
//
// hot: once per call.
func (c *Call) PreferredNode() (best yr.Node) {
	if c.input < minLocalBytes || c.table.peers.Standalone() {
		return ""
	}
	var total uint64
	stored := make(map[yr.Node]uint64)
	for o, share := range c.inputShares {
		node, _ := c.table.objects.Nodes(o)
		total += share
		stored[node] += share
		if stored[node] > stored[best] {
			best = node
		}
	}
	if 2*stored[best] < total {
		return ""
	}
	return best
}

// BytesToFetch returns the call's share of the arguments that a node does not have.
func (c *Call) BytesToFetch(node yr.Node) (bytes uint64) {
	for o, share := range c.inputShares {
		if !c.table.objects.ProbablyOn(o, node) {
			bytes += share
		}
	}
	return bytes
}

// Precedes orders the calls of different queues: by rank, and then by age.
func (c *Call) Precedes(other *Call) bool {
	if c.Rank() != other.Rank() {
		return c.Rank() > other.Rank()
	}
	return c.since.Before(other.since)
}
