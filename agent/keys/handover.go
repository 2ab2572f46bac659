package keys

import (
	"yr/pkg/wire"
	"yr/pkg/yr"
)

// The handover of a slot between two live nodes. The new home opens the slot when the former one reports that it has stopped.

// appendStopped adds a slot to the items of a STOPPED frame, with the time for which its leases still last.
func (n *Node) appendStopped(items []byte, at yr.Slot) []byte {
	return wire.AppendKeyItem(items, &wire.KeyItem{Index: uint32(at), Number: uint64(max(n.slots[at].leasedUntil-n.now, 0))})
}

func (n *Node) sendStopped(to *peer, version uint64, items []byte) {
	n.cluster.Send(to.node, func(dst []byte) []byte {
		return wire.AppendHomeNote(dst, wire.KeyStopped, 0, 0, version, items)
	})
}

// reportStoppedAt delays the STOPPED frame of a slot until its recalls are over. The new home does not know of them,
// and would show a Causal write while a lease still has the previous value.
func (n *Node) reportStoppedAt(when int64, home *peer, at yr.Slot) {
	version, epoch := n.seats.version(), home.epoch
	n.late.add(when, func() {
		if home.epoch == epoch { // otherwise the copies that must precede the frame may be lost
			n.sendStopped(home, version, n.appendStopped(nil, at))
		}
	})
}

// takeOver is for a former home that never said that it has stopped: it has by now.
func (n *Node) takeOver(at yr.Slot, since uint64) {
	s := &n.slots[at]
	if s.role != roleHome || s.open || s.since != since {
		return
	}
	replica := s.replica
	n.open(at)
	n.accompany(s, at, replica)
}

// stoppedBy takes a STOPPED frame: the sender does not decide about these slots any more.
func (n *Node) stoppedBy(from *peer, version uint64, items []byte) {
	for len(items) > 0 {
		var i wire.KeyItem
		items = next(items, &i)
		at := yr.Slot(i.Index) % yr.Slots //nolint:gosec // below yr.Slots
		s := &n.slots[at]
		s.stopped = max(s.stopped, version)
		if s.role == roleHome && !s.open && s.replica == from && s.stopped >= s.since {
			n.open(at)
			n.join(s, at, from)
			s.leaseBefore(n.now + int64(i.Number)) //nolint:gosec // at most leaseTime
		}
	}
}

// join makes the former home of a slot its replica: it has everything.
func (n *Node) join(s *slot, at yr.Slot, former *peer) {
	s.replica, s.copying, s.changed = former, copyWaiting, 0
	n.replicas.synced = append(n.replicas.synced, at)
}
