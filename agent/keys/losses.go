package keys

// What a node knows about lost keys and values, for its health and its metrics.

import (
	"slices"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

// dropLost is a flag of a DROP frame without items: its number is a count of values that the sender has found lost.
const dropLost = 1 << 0

// Losses returns the losses in the cluster that this daemon has learned of.
func (n *Node) Losses() yr.KeyLosses {
	losses := n.losses
	losses.AwaitingHolder = n.awaitingHolder()
	return losses
}

// countLostSlots compares a new map with the present one. A node that has started with empty memory counts only once
// it has seen all slots replicated, so a restart of the whole cluster raises no alarm.
func (n *Node) countLostSlots(next *yr.SlotMap) {
	last := n.seats.slots
	if last == nil {
		return
	}
	isMember := slices.Contains(n.seats.members, n.self)
	lost, replicated := uint64(0), true
	for i := range n.slots {
		s, hadTwoCopies := &n.slots[i], last.SecondCopy(i) != yr.NoNode
		replicated = replicated && hadTwoCopies
		s.countedLost = s.countedLost && !hadTwoCopies
		if next.Born[i] != last.Born[i] && !s.countedLost {
			s.countedLost = true
			lost++
		}
	}
	n.countsSlots = n.countsSlots || isMember && replicated
	if n.countsSlots {
		n.countLoss(&n.losses.Slots, lost)
	}
}

// announceLostValues counts values here and on all other members.
func (n *Node) announceLostValues(count uint64) {
	if count == 0 {
		return
	}
	n.countLoss(&n.losses.Values, count)
	for _, p := range n.seats.members {
		if p != nil && p != n.self && !p.dead {
			n.cluster.Send(p.node, func(dst []byte) []byte {
				return wire.AppendHomeNote(dst, wire.KeyDrop, dropLost, count, n.seats.version(), nil)
			})
		}
	}
}

func (n *Node) countLoss(total *uint64, count uint64) {
	if count > 0 {
		*total += count
		n.losses.Last = n.clock
	}
}
