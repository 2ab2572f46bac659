package slots

import (
	"slices"

	"yr/pkg/yr"
)

// HasSuccessor reports whether another node could take the slots of this one.
func HasSuccessor(m *yr.SlotMap, node yr.Node) bool {
	return m != nil && slices.ContainsFunc(m.Nodes, func(n yr.SlotNode) bool {
		return n.ID != "" && n.ID != node && n.State.MayHoldKeys()
	})
}

// Replicated reports whether every slot whose primary is the node has a replica in sync.
func Replicated(m *yr.SlotMap, node yr.Node) bool {
	for slot, place := range m.Home {
		if primary := m.At(place); primary != nil && primary.ID == node && m.Sync[slot] != yr.SlotInSync {
			return false
		}
	}
	return true
}

// HasAll reports whether the node has the only complete copy of every slot.
func HasAll(m *yr.SlotMap, node yr.Node) bool {
	holder := m.At(onlyHolder(m))
	return holder != nil && holder.ID == node
}

// onlyHolder returns the index of the node for which HasAll is true, or yr.NoNode.
func onlyHolder(m *yr.SlotMap) uint16 {
	for slot, home := range &m.Home {
		if home != m.Home[0] || m.SecondCopy(slot) != yr.NoNode {
			return yr.NoNode
		}
	}
	return m.Home[0]
}

// birthplace returns the node on which lost slots begin whatever their rank, or yr.NoNode. That is a node which had
// all slots in the last map and has restarted, because it may have saved their keys when it stopped.
func (s *step) birthplace(last *yr.SlotMap) uint16 {
	if last == nil {
		return yr.NoNode
	}
	at := onlyHolder(last)
	if n := s.At(at); n == nil || n.ID == "" || !n.State.MayHoldKeys() {
		return yr.NoNode
	}
	return at
}
