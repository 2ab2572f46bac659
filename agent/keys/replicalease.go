package keys

// Serving without a leader, with the leases of PacificA. Only a complete copy of a slot can replace its home. So a home
// whose authority runs out asks its replicas to promise that they will not take over for a while. That ends when the
// leader may have declared the home dead, because the slot could then begin anew on any node.

import (
	"time"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

const (
	// replicaLease is counted by the home from its request, and by the replica from its response.
	replicaLease = time.Second
	leaseRenewal = replicaLease / 4
	// A home asks for leases when it has this much authority left. With a leader it always has about 3 s or more.
	askForLeasesAt = 1500 * time.Millisecond
	// A replica with more authority left has a leader. It grants no lease, which would only delay the failover.
	grantLeasesAt = askForLeasesAt + 1200*time.Millisecond

	leaseGranted = 1 << 0 // flag of a LEASE frame: it is the response
)

// mayServe reports whether no other node can be serving an open slot.
//
// hot: every key of every request.
func (e *env) mayServe(s *slot) bool { return e.authority() || e.hasReplicaLeases(s) }

func (e *env) hasReplicaLeases(s *slot) bool {
	for _, r := range s.replications() {
		if r.copying == copyWaiting && !e.clock.Before(r.replica.leaseEnd) {
			return false
		}
	}
	return e.mayUseReplicaLeases()
}

func (e *env) mayUseReplicaLeases() bool {
	return e.seats.withoutLeader > 0 && e.clock.Before(e.seats.until.Add(e.seats.withoutLeader))
}

// timeWithoutLeader returns how long a node may serve after its authority has ended.
func timeWithoutLeader(m *yr.SlotMap, self yr.Node) time.Duration {
	member := m.Member(self)
	if member == nil || !yr.KnowUnreachable(m.Nodes) {
		return 0
	}
	return member.Timeouts.Dead - member.Timeouts.Unreachable
}

// renewReplicaLeases runs for as long as the node. The number of a request is the time at which it was made.
func (n *Node) renewReplicaLeases() {
	untilNeeded := n.seats.until.Add(-askForLeasesAt).Sub(n.clock)
	n.late.add(n.now+max(untilNeeded, leaseRenewal).Milliseconds(), n.renewReplicaLeases)
	if untilNeeded > 0 || !n.mayUseReplicaLeases() {
		return
	}
	awaited := n.awaitedReplicas()
	for _, p := range n.seats.known {
		if awaited[p] {
			n.sendLease(p, 0, uint64(n.clock.Sub(n.started))) //nolint:gosec // the clock is monotonic
		}
	}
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
