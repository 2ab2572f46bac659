package keys

// Serving without a leader, with the leases of PacificA. Only a complete copy of a slot can replace its home. So a home
// without authority asks a slot's replicas to promise that they will not take over for a while. That ends when the
// leader may have declared the home dead, because the slot could then begin anew on any node.

import (
	"time"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

const (
	// replicaLease is counted by the home from its request, and by the replica from its response.
	replicaLease = time.Second
	// leaseRenewal is the least time between two requests to one replica.
	leaseRenewal = replicaLease / 4
	// A replica with more authority left has a leader, with which it always has about 3 s or more. It grants no lease,
	// which would only delay the failover.
	grantLeasesAt = 2700 * time.Millisecond

	leaseGranted = 1 << 0 // flag of a LEASE frame: it is the response
)

// mayServe reports whether no other node can be serving an open slot. Without authority it requests the slot's leases,
// so a caller that tries again within replicaLease finds them.
//
// hot: every key of every request.
func (n *Node) mayServe(s *slot) bool { return n.authority() || n.useReplicaLeases(s) }

// mayServeSlowWork is mayServe for work whose next attempt may come after a lease has expired.
func (n *Node) mayServeSlowWork(s *slot) bool {
	if !s.renewsLeases {
		n.renewLeasesUntilLeader(s)
	}
	return n.mayServe(s)
}

func (n *Node) renewLeasesUntilLeader(s *slot) {
	s.renewsLeases = s.open && !n.authority() && n.mayUseReplicaLeases()
	if s.renewsLeases {
		n.useReplicaLeases(s)
		n.late.add(n.now+leaseRenewal.Milliseconds(), func() { n.renewLeasesUntilLeader(s) })
	}
}

// useReplicaLeases reports whether a slot has all its leases, and requests those that are missing or half over.
// The number of a request is the time at which it was made.
func (n *Node) useReplicaLeases(s *slot) bool {
	if !n.mayUseReplicaLeases() {
		return false
	}
	hasAll := true
	for _, r := range s.replications() {
		if r.copying != copyWaiting {
			continue
		}
		p := r.replica
		left := p.leaseEnd.Sub(n.clock)
		if requested := p.leaseEnd.Add(-replicaLease); !requested.After(n.suspension.resumed) {
			left = 0
		}
		hasAll = hasAll && left > 0
		if left <= replicaLease/2 && n.clock.Sub(p.leaseAsked) >= leaseRenewal {
			p.leaseAsked = n.clock
			n.sendLease(p, 0, uint64(n.clock.Sub(n.started))) //nolint:gosec // the clock is monotonic
		}
	}
	return hasAll
}

func (e *env) mayUseReplicaLeases() bool {
	return e.seats.withoutLeader > 0 && e.clock.Before(e.seats.until.Add(e.seats.withoutLeader))
}

// timeWithoutLeader returns how long a node may serve after its authority has ended.
func timeWithoutLeader(m *yr.SlotMap, self yr.Node) time.Duration {
	member := m.Member(self)
	if member == nil {
		return 0
	}
	return member.Timeouts.Dead - member.Timeouts.Unreachable
}

func (n *Node) sendLease(to *peer, flags uint8, number uint64) {
	n.cluster.Send(to.node, func(dst []byte) []byte {
		return wire.AppendHomeNote(dst, wire.KeyLease, flags, number, n.seats.version(), nil)
	})
}

// handleLease takes a LEASE frame. A lease is about the slots of one map, so both nodes must have that map.
func (n *Node) handleLease(from *peer, h wire.Header, version uint64) {
	switch {
	case version != n.seats.version():
	case h.Flags&leaseGranted != 0:
		from.leaseEnd = n.started.Add(time.Duration(h.Corr) + replicaLease) //nolint:gosec // this node's own number
		n.home.wake = true
	case n.seats.isMember && n.seats.until.Sub(n.clock) < grantLeasesAt:
		for i := range n.slots {
			if s := &n.slots[i]; s.home == from && s.role == roleReplica {
				s.promisedUntil = n.clock.Add(replicaLease)
			}
		}
		n.sendLease(from, leaseGranted, h.Corr)
	}
}

// promiseLeft returns how long the former home of a slot may still rely on a lease of this node or its previous daemon.
func (n *Node) promiseLeft(s *slot) time.Duration {
	left := s.promisedUntil.Sub(n.clock)
	if s.inherited && n.seats.hadOutage {
		left = max(left, n.started.Add(replicaLease).Sub(n.clock))
	}
	return left
}
