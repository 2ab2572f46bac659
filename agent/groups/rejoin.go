package groups

import (
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// What becomes of groups when another node is lost, or its daemon was restarted.

// HandleReserved handles an unsolicited RESERVED frame. The sender has released a bundle, or reports one after this node's restart.
func (t *Table) HandleReserved(from yr.Node, m *wirepb.Reserved) error {
	b, err := ReadBundle(m.GetGroup(), m.GetBundle())
	if err != nil {
		return yr.Wrap("reserved", yr.ParamInvalid, err)
	}
	if m.GetStatus().GetCode() != 0 {
		t.gone(b, from, m.GetStatus().GetMessage())
		return nil
	}
	t.host.Recovered(func() { // the group's creator may still reconnect
		for _, g := range t.groups {
			if g.id == b.Group && b.Index < len(g.bundles) && g.bundles[b.Index].node == from {
				g.bundles[b.Index].pinned = m.GetPinned()
				return
			}
		}
		t.host.Tell(from, wire.Unreserve, &wirepb.Unreserve{
			Group: m.GetGroup(), Bundle: m.GetBundle(), Reason: "nobody knew its group any more after a restart of its home's daemon",
		})
	})
	return nil
}

// Rejoin resynchronizes reservations in both directions with a restarted daemon.
func (t *Table) Rejoin(node yr.Node) {
	for _, v := range t.reserved {
		if v.from == node && v.ending == "" && !isDetached(v.job) {
			t.report(v)
		}
	}
	for _, g := range t.groups {
		for i := range g.bundles {
			if b := &g.bundles[i]; b.node == node {
				b.held = false
				t.reserveAt(g, i, yr.ID{})
			}
		}
	}
}

// Reincarnated handles a new incarnation of this node after it was declared dead. A group survives unless its name was reused.
func (t *Table) Reincarnated() {
	t.Reclaim()
	for _, g := range t.groups {
		if g.state == failed || isDetached(g.job) {
			continue
		}
		t.host.Renew(g.key, g.id, func(record []byte) {
			switch {
			case t.groups[g.key] != g: // it was removed meanwhile
				if record != nil {
					t.host.Drop(g.key, record)
				}
			case record == nil:
				g.record = nil
				t.remove(g, "its node was given up by the cluster for a while, in which others used its name")
			default:
				g.record = record
			}
		})
	}
}

// Lost handles a node's death. Bundles on that node are placed again, and bundles of its groups are released.
func (t *Table) Lost(node yr.Node, why string) {
	for _, v := range t.reserved {
		if v.from == node {
			v.from = ""
			if !isDetached(v.job) {
				t.end(v, why)
			}
		}
	}
	for _, g := range t.groups {
		for i := range g.bundles {
			if g.bundles[i].node == node {
				t.lost(g, i, why)
			}
		}
	}
}

// gone handles a bundle that its node has released.
func (t *Table) gone(b Bundle, node yr.Node, why string) {
	for _, g := range t.groups {
		if g.id == b.Group && b.Index < len(g.bundles) && g.bundles[b.Index].node == node {
			t.lost(g, b.Index, why)
		}
	}
}
