package keys

import (
	"fmt"
	"slices"
)

// Describe tells how a node stands to its slots and to the others.
func (n *Node) Describe() string {
	c := map[string]int{}
	for i := range n.slots {
		s := &n.slots[i]
		c[fmt.Sprint("role ", s.role, " open ", s.open, " copying ", s.copying, " gather ", s.gather != 0)]++
	}
	s := fmt.Sprint(" ", c, " parts ", len(n.asking.parts), " parked ", len(n.asking.parked), " queue ", len(n.home.queue))
	for _, p := range n.seats.peers {
		s += fmt.Sprint(" | ", p.node, " sent ", p.sent, " acked ", p.acked, " waits ", len(p.waits), " stuck ", len(p.stuck), " handed ", p.handed, " anew ", p.anew, " deaf ", p.deaf, " strange ", len(p.strange), " whole ", len(p.whole), " gone ", p.gone, " stalled ", p.stalled, " early ", len(p.early))
	}
	return s
}

// IsLoading reports whether a slot waits for the second level.
func (n *Node) IsLoading() bool {
	return slices.ContainsFunc(n.slots, func(s slot) bool { return s.loading })
}

// ForgetSaves makes the pending saves look like those of a writer that is gone.
func (n *Node) ForgetSaves() { clear(n.asking.saves) }

// Remembered returns the number of nodes that this one knows, including itself.
func (n *Node) Remembered() int {
	return max(len(n.seats.known), len(n.seats.peers), len(n.replicas.once))
}
