package keys

// A replica that does not acknowledge is replaced, not dropped. Responses keep waiting for it while the home copies
// its slots to a third node, so every acknowledged write stays on two nodes. Going on alone is the last resort.

import (
	"slices"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

const (
	// stalled is how long, in ms, a replica may leave copies unacknowledged before its home asks for another one.
	stalled = 1500
	// maxStalls is after how many such periods a home goes on alone. By then a silent node has been declared dead, and
	// requests have not run out of Patience yet.
	maxStalls = 5

	// copiedFailed is a flag of a COPIED frame with the number 0: the replica has missed a copy, or had no memory for it.
	copiedFailed = 1 << 1
)

// watch checks after a while whether a replica still acknowledges.
func (rp *replicator) watch(p *peer) {
	rp.late.remove(p.watched)
	p.watched = rp.late.add(rp.now+stalled, func() {
		if len(p.waits)+len(p.stuck) == 0 {
			return
		}
		if len(p.stuck) > 0 || p.waits[0].since+stalled <= rp.now {
			rp.handleStall(p)
		}
		rp.watch(p)
	})
}

func (rp *replicator) handleStall(p *peer) {
	if rp.authority() { // otherwise no leader could have replaced the replica
		p.stalls++
	}
	cannotCatchUp := p.failed || len(p.stuck) > 0
	switch {
	case !p.handed && len(rp.slotsAwaiting(p)) == 0:
		rp.relieve(p)
	case cannotCatchUp || p.stalls >= maxStalls:
		rp.goAlone(p)
	default:
		rp.replace(p)
	}
}

// replace asks the leader for other replicas of the slots that wait for a node, and reports whether there are any.
func (rp *replicator) replace(p *peer) bool {
	isBeingReplaced := func(at yr.Slot) bool { return rp.slots[at].replica != p }
	list := slices.DeleteFunc(rp.slotsAwaiting(p), isBeingReplaced)
	p.stalled = true
	if len(list) > 0 {
		rp.cluster.SlotsStalled(rp.seats.version(), list)
	}
	return len(list) > 0
}

// goAlone asks the leader to let this node decide without a replica.
func (rp *replicator) goAlone(p *peer) {
	p.stalled = true
	if list := rp.slotsAwaiting(p); len(list) > 0 {
		rp.cluster.SlotsAlone(rp.seats.version(), list)
	}
}

func (rp *replicator) slotsAwaiting(p *peer) (list []yr.Slot) {
	for i := range rp.slots {
		if rp.slots[i].awaiting(p) != nil {
			list = append(list, yr.Slot(i))
		}
	}
	return list
}

// rejectCopies ignores a home's copies until it begins afresh, and tells it that waiting is useless.
func (rp *replicator) rejectCopies(from *peer) {
	from.deaf = true
	rp.cluster.Send(from.node, func(dst []byte) []byte {
		return wire.AppendHomeNote(dst, wire.KeyCopied, copiedFailed, 0, rp.seats.version(), nil)
	})
}

// handleRejection repeats an unfinished copy when the replica has had time to spill. Beginning afresh would give
// up the slots that the replica already has, so those are copied to another node first.
func (rp *replicator) handleRejection(p *peer) {
	p.failed = true
	rp.late.remove(p.retry)
	p.retry = rp.late.add(rp.now+stalled, func() {
		isCopying := len(p.strange)+len(p.whole) > 0
		switch {
		case !p.failed || p.dead || !isCopying:
		case len(rp.slotsAwaiting(p)) == 0:
			rp.introduceAgain(p)
		case !p.stalled:
			rp.replace(p)
		}
	})
}
