package keys

// Forgets the nodes that have ended, so that a slot map costs only as much as its members.

import (
	"maps"
	"slices"
	"time"

	"yr/pkg/yr"
)

// ForgetNodesAfter is how long a node is remembered after it has left the slot map, by the cluster time. That is far
// longer than a node repeats a write, and far shorter than the time before its tag is reused.
const ForgetNodesAfter = time.Hour

// forgetDeparted is called when a map has been applied. A node that returns later is met like a new one.
func (n *Node) forgetDeparted() {
	t := &n.seats
	for _, p := range t.known {
		if p.absentSince == 0 {
			p.absentSince = n.wall
		}
	}
	for i := range t.slots.Nodes {
		if p := t.peers[t.slots.Nodes[i].ID]; p != nil {
			p.absentSince = 0
		}
	}
	before, tags := len(t.known), make(map[yr.Tag]bool, len(t.known))
	t.known = slices.DeleteFunc(t.known, func(p *peer) bool {
		isOld := p.absentSince != 0 && n.wall-p.absentSince >= ForgetNodesAfter.Milliseconds()
		isBusy := len(p.early)+len(p.waits)+len(p.stuck) > 0
		if !isOld || isBusy || p == n.self {
			tags[p.tag] = true
			return false
		}
		p.epoch++ // its requests that still wait get no response
		delete(t.peers, p.node)
		delete(n.holders.avoidUntil, p)
		return true
	})
	if len(t.known) < before {
		maps.DeleteFunc(n.replicas.once, func(tag yr.Tag, _ *effects) bool { return !tags[tag] })
	}
}
