package keys

// Unreachable nodes. Their links stay open and deliver everything when they return, although other nodes may have
// taken their slots over. So the slot map ends the exchange between two nodes, as a new link would: both reset their
// state at the same version of the map, and ignore the frames that were sent with an older one.

import (
	"slices"

	"yr/pkg/yr"
)

// offlineGrace is how long, in ms, requests wait for a slot that has just gone offline. After an outage of the
// leader, its nodes return within that time of each other.
const offlineGrace = 2000

// validFrom returns the oldest map with which frames from or to a member count.
func validFrom(member *yr.SlotNode) uint64 {
	switch {
	case member == nil:
		return 0
	case member.Unreachable():
		return never
	}
	return member.Returned
}

// resetAfterOutages is called before the next map applies. It returns the nodes with which the exchange has ended.
func (n *Node) resetAfterOutages(next *yr.SlotMap) (reset []*peer) {
	t := &n.seats
	hasEnded := func(p *peer, from uint64) bool { return t.slots != nil && from > t.version() && from != p.validFrom }
	own := validFrom(next.Member(n.self.node))
	if hasEnded(n.self, own) {
		n.reborn()
	}
	for i := range next.Nodes {
		member := &next.Nodes[i]
		if member.ID == "" {
			continue
		}
		p, from := n.peer(member.ID), max(own, validFrom(member))
		if hasEnded(p, from) {
			reset = append(reset, p)
			if p != n.self {
				n.lose(p)
			}
		}
		p.validFrom = from
	}
	return reset
}

// noteUnreachable records the unreachable nodes of the present map.
func (n *Node) noteUnreachable() {
	t := &n.seats
	before, isNew := t.unreachable, false
	t.unreachable = map[yr.Tag]int64{}
	for _, member := range t.slots.Nodes {
		if !member.Unreachable() {
			continue
		}
		since, known := before[member.Tag]
		if !known {
			since, isNew = n.now, true
		}
		t.unreachable[member.Tag] = since
	}
	if isNew {
		n.late.add(n.now+offlineGrace, func() { n.asking.wake = true })
	}
	if isNew || len(before) != len(t.unreachable) {
		n.searches.changed = t.version()
	}
}

// endedSessions returns the nodes whose sessions have ended during an outage: by the next map they are dead, or have
// another incarnation. Until then, those sessions keep their references and latches.
func (n *Node) endedSessions(next *yr.SlotMap) (tags []yr.Tag) {
	for i := 0; n.seats.slots != nil && i < len(n.seats.slots.Nodes); i++ {
		was := &n.seats.slots.Nodes[i]
		if !was.Unreachable() || was.Tag == n.self.tag {
			continue
		}
		if is := next.Member(was.ID); is == nil || is.Incarnation != was.Incarnation {
			tags = append(tags, was.Tag)
		}
	}
	return tags
}

// isDead reports whether the node with a tag is neither a member nor unreachable.
func (e *env) isDead(tag yr.Tag) bool {
	_, unreachable := e.seats.unreachable[tag]
	return tag != e.self.tag && e.seats.tags[tag] == nil && !unreachable
}

// isOffline reports whether requests for a slot fail instead of waiting.
func (e *env) isOffline(at yr.Slot) bool {
	m := e.seats.slots
	if len(e.seats.unreachable) == 0 || !m.Offline(int(at)) {
		return false
	}
	return e.now >= e.seats.unreachable[m.At(m.Home[at]).Tag]+offlineGrace
}

// failOffline ends one key of a request because its slot is offline.
func (p *part) failOffline(index uint32) {
	code := yr.Unavailable
	if p.again && p.changes() { // the unreachable home may have applied it
		code = yr.Communication
	}
	if p.found != nil {
		p.found[index].Code = code
	} else {
		p.outcomes = append(p.outcomes, Outcome{Index: int(index), Code: code})
	}
}

// unavailable returns the code with which reads, Exist and NX treat a value that only unreachable nodes may have, and
// otherwise OK. A value that may be evicted counts as absent, so that a cache sees a miss and can write it again.
// A replicated value that no node has is KeyLost.
//
// hot: every key that is read.
func (e *env) unavailable(r *Record) yr.Code {
	switch mode := yr.WriteMode(r.Mode); {
	case r.Flags&(missing|saved) != missing:
		return yr.OK
	case isLostValue(r):
		return yr.KeyLost
	case len(e.seats.unreachable) == 0:
		return yr.OK
	case mode == yr.MemoryEvict, mode == yr.WriteBackEvict:
		return yr.ObjectNotFound
	}
	return yr.Unavailable
}

// hadOutage reports whether a node of the map is unreachable, or has been.
func hadOutage(m *yr.SlotMap) bool {
	return slices.ContainsFunc(m.Nodes, func(n yr.SlotNode) bool { return validFrom(&n) != 0 })
}
