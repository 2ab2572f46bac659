package slots

// When one of a slot's two nodes fails, the other becomes its only holder. That node may be dead too, without the
// leader knowing yet. So it confirms such a map before it acts on it. Until then it has acknowledged nothing that the
// first node lacks, and the slot can return to the first node.

import (
	"slices"

	"yr/pkg/yr"
)

// Fallback is a node that the map no longer counts as a complete copy of a slot, although its copy is still current.
type Fallback struct {
	Node        yr.Node // empty: the slot has no fallback
	Incarnation uint64  // of Node, when it last counted as a copy
	Since       uint64  // the version of the map that left the slot with one copy
}

// Fallbacks has an entry for each slot. It is stored with the map, so that the next leader can use it.
type Fallbacks [yr.Slots]Fallback

// MustConfirm returns the node's entry in m if a change after the given version has left it the only copy of a slot.
// Otherwise it returns nil.
func MustConfirm(m *yr.SlotMap, after uint64, node yr.Node) *yr.SlotNode {
	for slot, since := range &m.Since {
		if since <= after || since == m.Born[slot] || m.SecondCopy(slot) != yr.NoNode {
			continue
		}
		if home := m.At(m.Home[slot]); home != nil && home.ID == node && !home.Unreachable() {
			return home
		}
	}
	return nil
}

// HadOutageAfter reports whether a node has been unreachable since a version of the map. It must not act on that version,
// because its slots may have returned to their fallbacks. m is the latest map.
func HadOutageAfter(m *yr.SlotMap, node yr.Node, version uint64) bool {
	member := m.Member(node)
	return member == nil || member.Unreachable() || member.Returned > version
}

// Confirm removes the fallbacks that become outdated when a node acts on a version of the map. m is the latest map.
func (f *Fallbacks) Confirm(m *yr.SlotMap, node yr.Node, version uint64) {
	for slot := range f {
		if f[slot].Node == "" || f[slot].Since > version {
			continue
		}
		if home := m.At(m.Home[slot]); home != nil && home.ID == node {
			f[slot] = Fallback{}
		}
	}
}

// indexIn returns the index of the fallback's node in m.Nodes, or -1 if that node is not a member.
func (f Fallback) indexIn(m *yr.SlotMap) int {
	if f.Node == "" {
		return -1
	}
	return slices.IndexFunc(m.Nodes, func(n yr.SlotNode) bool { return n.ID == f.Node })
}

// lostMemory reports whether the fallback's node, which is now the given member, has restarted with empty memory.
func (p *Planner) lostMemory(f Fallback, member yr.SlotNode) bool {
	return p.Blank[f.Node] && member.Incarnation != f.Incarnation
}

// keepFallback makes a fallback that has just returned the replica of its slot, so that it keeps its copy.
func (p *Planner) keepFallback(s *step, slot int) {
	at := p.Fallbacks[slot].indexIn(s.SlotMap)
	if home := s.Home[slot]; at >= 0 && s.fates[at] == returned && home != yr.NoNode && int(home) != at && s.SecondCopy(slot) == yr.NoNode {
		s.line(slot, home, uint16(at), yr.SlotCopying) //nolint:gosec // below yr.NoNode
	}
}

// fallBack returns a slot to its fallback if its only holder is dead, or is unreachable while the fallback is not.
func (p *Planner) fallBack(s *step, slot int) {
	isOffline := s.Offline(slot)
	if s.Home[slot] != yr.NoNode && !isOffline {
		return
	}
	f := p.Fallbacks[slot]
	if at := f.indexIn(s.SlotMap); at >= 0 && !p.lostMemory(f, s.Nodes[at]) && (!isOffline || !s.Nodes[at].Unreachable()) {
		s.line(slot, uint16(at), yr.NoNode, yr.SlotCopying) //nolint:gosec // below yr.NoNode
	}
}

// fallbackIn returns the fallback, if any, that a slot has in the next map.
func (p *Planner) fallbackIn(last, next *yr.SlotMap, slot int) Fallback {
	hasOneCopy := next.Home[slot] != yr.NoNode && next.SecondCopy(slot) == yr.NoNode
	if last == nil || !hasOneCopy || next.Born[slot] != last.Born[slot] {
		return Fallback{}
	}
	dropped := last.SecondCopy(slot)
	if next.Home[slot] != last.Home[slot] {
		dropped = last.Home[slot]
	}
	f := p.Fallbacks[slot]
	if n := last.At(dropped); n != nil {
		f = Fallback{Node: n.ID, Incarnation: n.Incarnation, Since: next.Version}
	}
	if at := f.indexIn(next); at >= 0 {
		// A reachable member deletes the slots in which a map gives it no role.
		keepsCopy := int(next.Replica[slot]) == at || next.Nodes[at].Unreachable()
		if !keepsCopy || p.lostMemory(f, next.Nodes[at]) {
			return Fallback{}
		}
	}
	return f
}

// replicaIsFallback reports whether the slot may still have to return to its replica.
func (p *Planner) replicaIsFallback(last, next *yr.SlotMap, slot int) bool {
	replica := next.At(next.Replica[slot])
	return replica != nil && replica.ID == p.fallbackIn(last, next, slot).Node
}
