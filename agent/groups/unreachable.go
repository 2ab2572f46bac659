package groups

// Bundles during an outage. A bundle leaves an unreachable node unless work in it waits for that node.

import (
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// FailOver places the bundles of unreachable nodes again. used reports whether this node has a worker in a bundle.
func (t *Table) FailOver(unreachable func(yr.Node) bool, used func(Bundle) bool) {
	for _, g := range t.groups {
		for i := range g.bundles {
			if b := &g.bundles[i]; b.held && !b.pinned && unreachable(b.node) && !used(Bundle{g.id, i}) {
				reason := "node " + string(b.node) + " is unreachable"
				t.unreserve(g, i, reason)
				t.lost(g, i, reason)
			}
		}
	}
}

// Pin tells the owner of a bundle on this node that another node has started work in it that cannot run again.
// user is that node, or "" for this one.
func (t *Table) Pin(b Bundle, user yr.Node) {
	if v := t.reserved[b]; v != nil && v.from != "" && v.from != user && !v.pinned {
		v.pinned = true
		t.report(v)
	}
}

func (t *Table) report(v *reservation) {
	m := &wirepb.Reserved{Status: wire.StatusOf(nil), Pinned: v.pinned}
	m.Group, m.Bundle = v.key.Wire()
	t.host.Tell(v.from, wire.Reserved, m)
}
