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
