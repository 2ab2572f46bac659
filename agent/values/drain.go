package values

import (
	"time"

	"yr/agent/keys"
	"yr/pkg/yr"
	"yr/store"
)

// Moving large values off a draining node. Each key's primary fetches the bytes like any reader, keeps its own copy, and rebinds the key to
// that copy. Reads and writes continue in the meantime.

const (
	// maxConcurrentMoves is how many values a primary moves at a time.
	maxConcurrentMoves = 4
	// drainScanKeys is after how many keys and slots a scan releases the lock.
	drainScanKeys = 512
	// drainScanInterval separates the scans for values while a node is draining.
	drainScanInterval = 200 * time.Millisecond
	// handOverStall is how long a primary without room leaves values to a temporary node that gives none of them away.
	handOverStall = 5 * time.Second
)

// drainState tracks the draining nodes, and the progress of moving their values here.
type drainState struct {
	tags       map[yr.Tag]bool
	temporary  map[yr.Tag]bool // those of them that also give values away themselves; see agent/balance
	hasTargets bool            // there are nodes that values can go to
	requested  bool            // this node is draining, even if the slot map does not show it yet

	active   bool         // scanning for values, or moving them
	next     yr.Slot      // the next slot to scan; yr.Slots after the last
	scanning bool         // a scan is scheduled
	strays   []keys.Stray // to be moved
	moving   int

	skipped, lastSkipped int       // values that this scan and the one before have left for lack of room
	progressAt           time.Time // when that number last changed
	stalled              bool      // the values are taken without room, because they would be lost otherwise
}

// endScan notes whether the skipped values are finding other nodes.
func (l *drainState) endScan(now time.Time) {
	if l.skipped != l.lastSkipped || l.skipped == 0 {
		l.progressAt = now
	}
	l.stalled = now.Sub(l.progressAt) > handOverStall
	l.next, l.skipped, l.lastSkipped = 0, 0, l.skipped
}

// Map applies a new slot map, extending keys.Node.Map.
func (n *Node[W]) Map(m *yr.SlotMap, incarnation uint64) {
	n.Node.Map(m, incarnation)
	n.checkAfterLoss(m)
	n.abandonUnreachable()
	l := &n.drain
	l.tags, l.temporary, l.hasTargets = make(map[yr.Tag]bool), make(map[yr.Tag]bool), false
	for i := range m.Nodes {
		switch at := &m.Nodes[i]; {
		case at.ID == "", at.Unreachable():
		case at.State.IsDraining():
			l.tags[at.Tag], l.temporary[at.Tag] = true, at.Temporary
		case at.Tag != n.tag:
			l.hasTargets = true
		}
	}
	if !l.active && n.shouldTakeOver() {
		l.active, l.next, l.stalled, l.skipped, l.lastSkipped = true, 0, false, 0, 0
		n.takeOver()
	}
}

// SetDraining sets whether this node is draining.
func (n *Node[W]) SetDraining(requested bool) {
	if requested && !n.drain.requested { // check for orphans, which no primary would fetch
		n.orphans.slotsLeft = yr.Slots
	}
	n.drain.requested = requested
}

// BlocksDrain reports whether this node is draining, and still has values that another node can take.
func (n *Node[W]) BlocksDrain() bool {
	l := &n.drain
	return (l.requested || l.tags[n.tag]) && l.hasTargets && n.Objects().Kept() > 0
}

// shouldTakeOver reports whether other nodes are draining and this node is not.
func (n *Node[W]) shouldTakeOver() bool { return len(n.drain.tags) > 0 && !n.drain.tags[n.tag] }

// takeOver continues moving values off draining nodes. It scans a few slots per critical section, because there may be many keys.
func (n *Node[W]) takeOver() {
	l := &n.drain
	for l.moving < maxConcurrentMoves && len(l.strays) > 0 {
		s := l.strays[0]
		l.strays = l.strays[1:]
		n.move(&s)
	}
	switch {
	case l.scanning || l.moving == maxConcurrentMoves:
	case l.next < yr.Slots:
		n.scanNextSlots(0)
	case l.moving > 0:
	case n.shouldTakeOver():
		l.endScan(n.host.Now())
		n.scanNextSlots(drainScanInterval)
	default:
		l.active = false
	}
}

// scanNextSlots collects the values to move in the next slots, after a delay.
func (n *Node[W]) scanNextSlots(delay time.Duration) {
	n.drain.scanning = true
	n.host.Later(delay, func() {
		l := &n.drain
		for scanned := 0; l.next < yr.Slots && scanned < drainScanKeys; l.next++ {
			strays, seen := n.Strays(l.next, func(t yr.Tag) bool { return l.tags[t] })
			l.strays = append(l.strays, strays...)
			scanned += 1 + seen
		}
		l.scanning = false
		n.takeOver()
	})
}

// move gives a key a copy of its value on this node.
func (n *Node[W]) move(s *keys.Stray) {
	if s.Saved { // the next read reloads it from the second level
		n.evict(s.Key)
		return
	}
	if n.drain.temporary[s.Object.Tag()] {
		switch free, afterEviction := n.Objects().host.Room(); {
		case s.Disposable && s.Size > free:
			n.evict(s.Key)
			return
		case s.Size > afterEviction && !n.drain.stalled:
			n.drain.skipped++
			return
		}
	}
	n.drain.moving++
	n.Objects().host.Copy(store.Payer{Tenant: keys.TenantOf(s.Key), Need: store.ToKeep}, s.Object, func(place yr.Place, err error) {
		if err == nil {
			err = n.moveTo(s, place, func() {})
		}
		if err != nil {
			n.log.Warn().Err(err).Msg("a value could not be moved from a node that leaves; it is tried again")
		}
		n.drain.moving--
		n.takeOver()
	})
}

// moveTo rebinds a key to a copy of its value in this node's memory, unless the key has changed. It takes over the
// place, and calls done unless it fails.
func (n *Node[W]) moveTo(s *keys.Stray, place yr.Place, done func()) error {
	var hints Hints
	if s.Pinned {
		hints = Pinned
	}
	object, err := n.Objects().CreateWith(hints, "", s.Key, place, nil)
	if err == nil {
		n.rebind(s, object, func(bool) { done() })
	}
	return err
}

// rebind binds a key to a new object of this node, or drops that object if the key has changed.
func (n *Node[W]) rebind(s *keys.Stray, object yr.ID, done func(bound bool)) {
	n.objects.Staging(object, true)
	n.Move(s, object, func(bound bool) {
		n.Objects().Staging(object, false)
		n.orphans.suspects = append(n.orphans.suspects, orphan{object, s.Key}) // a check may have skipped it
		done(bound)
	})
}
