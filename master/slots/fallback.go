package slots

// When one of a slot's two nodes fails, the other becomes its only holder. That node may be dead too, without the
// leader knowing yet. So it confirms such a map before it acts on it. Until then it has acknowledged nothing that the
// first node lacks, and the slot can return to the first node.

import (
	"slices"

	"yr/pkg/yr"
)

// fallback is the node that most recently stopped counting as a complete copy of a slot.
type fallback struct {
	node        yr.Node // empty: none
	incarnation uint64
	since       uint64 // the version of the map that left the slot with one copy
}

// MustConfirm returns the node's entry in m if a change after the given version has left it the only copy of a slot.
// Otherwise it returns nil.
func MustConfirm(m *yr.SlotMap, after uint64, node yr.Node) *yr.SlotNode {
	for slot, since := range &m.Since {
		if since <= after || since == m.Born[slot] || m.SecondCopy(slot) != yr.NoNode {
			continue
		}
		if home := m.At(m.Home[slot]); home != nil && home.ID == node {
			return home
		}
	}
	return nil
}

// fallBack returns a slot that has just lost its only holder to its fallback, if that node's copy is still current.
func (p *Planner) fallBack(last *yr.SlotMap, s *step, slot int) {
	f := p.fallbacks[slot]
	if f.node == "" || p.Confirmed == nil || s.Home[slot] != yr.NoNode {
		return
	}
	if p.Confirmed[last.At(last.Home[slot]).ID] >= f.since {
		return
	}
	isFallback := func(n yr.SlotNode) bool { return n.ID == f.node }
	at := slices.IndexFunc(s.Nodes, isFallback)
	if at < 0 {
		return
	}
	lostMemory := p.Blank[f.node] && s.Nodes[at].Incarnation != f.incarnation
	// A member deletes the slots in which a map gives it no role.
	hadNoRole := slices.ContainsFunc(last.Nodes, isFallback) && int(last.Replica[slot]) != at
	if !lostMemory && !hadNoRole {
		s.line(slot, uint16(at), yr.NoNode, yr.SlotCopying) //nolint:gosec // below yr.NoNode
	}
}

// fallbackIn returns the complete copy of a slot, if any, that the next map has given up.
func (p *Planner) fallbackIn(last, next *yr.SlotMap, slot int) fallback {
	hasOneCopy := next.Home[slot] != yr.NoNode && next.SecondCopy(slot) == yr.NoNode
	if last == nil || p.Confirmed == nil || !hasOneCopy || next.Born[slot] != last.Born[slot] {
		return fallback{}
	}
	dropped := last.SecondCopy(slot)
	if next.Home[slot] != last.Home[slot] {
		dropped = last.Home[slot]
	}
	if n := last.At(dropped); n != nil {
		return fallback{n.ID, n.Incarnation, next.Version}
	}
	return p.fallbacks[slot]
}

// replicaIsFallback reports whether the slot may still have to return to its replica, because its home has not confirmed.
func (p *Planner) replicaIsFallback(last, next *yr.SlotMap, slot int) bool {
	f, replica := p.fallbackIn(last, next, slot), next.At(next.Replica[slot])
	return replica != nil && replica.ID == f.node && p.Confirmed[next.At(next.Home[slot]).ID] < f.since
}
