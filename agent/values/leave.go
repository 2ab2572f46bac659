package values

import (
	"time"

	"yr/agent/keys"
	"yr/pkg/yr"
)

// Scaling in: a node that leaves has large values of keys in its memory. The homes of the
// keys, on other nodes, fetch the bytes as if somebody read them, keep a copy of their own,
// and bind the keys to that. Readers and writers go on meanwhile.

const (
	// leaveAtOnce is how many values a home moves at a time.
	leaveAtOnce = 4
	// leaveAgain is the pause between two looks for values, as long as a node leaves.
	leaveAgain = 200 * time.Millisecond
)

// leaving is what a node knows of those that leave, and how far it is with their values.
type leaving struct {
	tags   map[yr.Tag]bool
	others bool // there are nodes that values can go to
	asked  bool // this node is asked to leave; the map says so later

	active bool         // it looks for values, or moves them
	next   yr.Slot      // to look at; yr.Slots: all were
	looks  bool         // the next look is under way
	strays []keys.Stray // to be moved
	moving int
}

// Map takes a new slot map, as keys.Node does.
func (n *Node[W]) Map(m *yr.SlotMap, incarnation uint64) {
	n.Node.Map(m, incarnation)
	n.checkAfterLoss(m)
	l := &n.leaving
	l.tags, l.others = make(map[yr.Tag]bool), false
	for i := range m.Nodes {
		switch at := &m.Nodes[i]; {
		case at.ID == "":
		case at.State == "draining":
			l.tags[at.Tag] = true
		case at.Tag != n.tag:
			l.others = true
		}
	}
	if !l.active && n.takes() {
		l.active, l.next = true, 0
		n.takeOver()
	}
}

// Leave is told whether this node is asked to leave.
func (n *Node[W]) Leave(asked bool) {
	if asked && !n.leaving.asked { // no home would fetch an orphan
		n.orphans.slotsLeft = yr.Slots
	}
	n.leaving.asked = asked
}

// Needed reports whether this node leaves with values that another one can take, and has
// not taken yet.
func (n *Node[W]) Needed() bool {
	l := &n.leaving
	return (l.asked || l.tags[n.tag]) && l.others && n.Objects().Kept() > 0
}

// takes reports whether other nodes leave, and this one does not.
func (n *Node[W]) takes() bool { return len(n.leaving.tags) > 0 && !n.leaving.tags[n.tag] }

// takeOver goes on moving what lies on nodes that leave, until there are none. It looks at
// one slot in a turn: there may be many keys.
func (n *Node[W]) takeOver() {
	l := &n.leaving
	for l.moving < leaveAtOnce && len(l.strays) > 0 {
		s := l.strays[0]
		l.strays = l.strays[1:]
		n.move(&s)
	}
	switch {
	case l.looks || l.moving == leaveAtOnce:
	case l.next < yr.Slots:
		n.look(0)
	case l.moving > 0:
	case n.takes():
		l.next = 0
		n.look(leaveAgain)
	default:
		l.active = false
	}
}

// look finds the values of the next slot after some time.
func (n *Node[W]) look(pause time.Duration) {
	n.leaving.looks = true
	n.host.Later(pause, func() {
		l := &n.leaving
		l.strays = append(l.strays, n.Strays(l.next, func(t yr.Tag) bool { return l.tags[t] })...)
		l.next++
		l.looks = false
		n.takeOver()
	})
}

// move gives a key a copy of its value on this node.
func (n *Node[W]) move(s *keys.Stray) {
	if s.Saved { // in the second level, from where it comes back when somebody reads it
		n.evict(s.Key, func() {})
		return
	}
	n.leaving.moving++
	n.Objects().host.Copy(s.Object, func(place yr.Place, err error) {
		var copied yr.ID
		if err == nil {
			copied, err = n.Objects().Keep("", s.Key, place, nil)
		}
		if err == nil {
			n.Move(s, copied, func() {})
		} else {
			n.log.Warn().Err(err).Msg("a value could not be moved from a node that leaves; it is tried again")
		}
		n.leaving.moving--
		n.takeOver()
	})
}
