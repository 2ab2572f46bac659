package slots

// What becomes of a slot when one of its nodes restarts, is unreachable, returns or dies.

import "yr/pkg/yr"

// fate is what became of a node since the previous map. Of two complete copies, the one with the higher fate is the home.
type fate uint8

const (
	gone        fate = iota // it is dead, or its memory is empty
	unreachable             // it may return with its memory
	returned                // it was unreachable, and has its memory
	restarted               // it has a new daemon, and its memory
	same
)

func (s *step) fate(i uint16) fate {
	if int(i) >= len(s.fates) {
		return gone
	}
	return s.fates[i]
}

// fateOf compares a member with its entry in the previous map. blank says that its incarnation began with empty memory.
func fateOf(last, next *yr.SlotNode, blank bool) fate {
	switch {
	case last.Incarnation != next.Incarnation && blank:
		return gone
	case next.Unreachable():
		return unreachable
	case hasReturned(last, next):
		return returned
	case last.Incarnation != next.Incarnation:
		return restarted
	}
	return same
}

// hasReturned is also true if no map has shown the outage.
func hasReturned(last, next *yr.SlotNode) bool {
	return !next.Unreachable() && (last.Unreachable() || next.Outages > last.Outages)
}

// failOver gives a slot to the best of its complete copies. If they are all unreachable, the slot is offline and keeps them.
func (s *step) failOver(slot int) {
	if standby := s.Standby(slot); standby != yr.NoNode && min(s.fate(s.Home[slot]), s.fate(s.Replica[slot]), s.fate(standby)) != same {
		s.cancelCopy(slot)
	}
	home, replica, sync := s.Home[slot], s.Replica[slot], s.Sync[slot]
	ofHome, ofReplica, replicaIsComplete := s.fate(home), s.fate(replica), sync != yr.SlotCopying
	isUnchanged := (ofHome == same || ofHome == unreachable) && (ofReplica == ofHome || replica == yr.NoNode)
	homeHadOpened := sync == yr.SlotInSync || sync == yr.SlotRestoring
	switch {
	case home == yr.NoNode, isUnchanged:
	case ofHome == restarted && ofReplica == same && homeHadOpened:
		s.line(slot, home, replica, yr.SlotRestoring)
	case replicaIsComplete && ofReplica > ofHome:
		s.line(slot, replica, s.ifReachable(home), yr.SlotCopying)
	case ofHome == gone:
		s.line(slot, yr.NoNode, yr.NoNode, yr.SlotCopying)
	case ofHome == unreachable:
		s.line(slot, home, yr.NoNode, yr.SlotCopying)
	default:
		s.line(slot, home, s.ifReachable(replica), yr.SlotCopying)
	}
}

func (s *step) ifReachable(node uint16) uint16 {
	if s.fate(node) <= unreachable {
		return yr.NoNode
	}
	return node
}
