package agent

// Forgets the nodes that have ended. Late work still turns to a node after its death, and so opens links and makes
// entries again. They are therefore removed some time afterwards, when a slot map arrives.

import (
	"slices"
	"time"

	"yr/agent/keys"
	"yr/pkg/yr"
)

// knownNode is a node of which this daemon may have some state.
type knownNode struct {
	tag    yr.Tag    // zero if no slot map has named the node
	absent time.Time // the cluster time of the first map without the node; zero for a member
}

// forgetDeparted is called with each slot map, by one goroutine at a time.
func (a *Agent) forgetDeparted(m *yr.SlotMap) {
	mentioned := a.opt.Peers.Linked()
	if a.known == nil {
		a.known, mentioned = map[yr.Node]knownNode{}, slices.Concat(mentioned, a.sessions.nodes())
	}
	now := a.opt.Client.Clock().Now()
	for _, node := range mentioned {
		if _, ok := a.known[node]; !ok {
			a.known[node] = knownNode{}
		}
	}
	for node, known := range a.known {
		if known.absent.IsZero() {
			a.known[node] = knownNode{known.tag, now}
		}
	}
	for i := range m.Nodes {
		if member := &m.Nodes[i]; member.ID != "" {
			a.known[member.ID] = knownNode{tag: member.Tag}
		}
	}
	delete(a.known, a.opt.Node)
	departed := map[yr.Node]yr.Tag{}
	for node, known := range a.known {
		if !known.absent.IsZero() && now.Sub(known.absent) >= keys.ForgetNodesAfter {
			departed[node] = known.tag
			delete(a.known, node)
		}
	}
	if len(departed) > 0 {
		a.router.Forget(departed, func(node yr.Node) {
			a.opt.Peers.CloseUnmet(node)
			a.sessions.forget(node)
		})
	}
}
