// Package slots decides which node is home of which slot, and which one its replica.
//
// It knows no clock, no lock and no wire: the next map follows from the present
// one, from who lives, and from what homes have reported. Whoever calls it writes a
// map down before anybody hears of it.
package slots

import (
	"slices"

	"yr/pkg/yr"
)

// Moving bounds the slots that change their replica, or change their home, for no better
// reason than that others would be the right ones: so many, or MovingEach for each
// node if that is more. Copies that are missing altogether are made all at once.
const (
	Moving     = 512
	MovingEach = 16
)

// Report is what the home of a slot says about its replica: that it has everything
// from now on, or that it cannot be reached and the home wants to go on alone.
type Report struct {
	Node        yr.Node
	Incarnation uint64
	Slot        yr.Slot
	Version     uint64 // of the map that the node had when it said so
	InSync      bool
	Stalled     bool // without InSync: the home keeps waiting for the replica until another one has a copy
}

// Planner makes maps. The zero value is ready to use. Each call of Next must be given the
// latest map that the planner has made.
type Planner struct {
	// Blank has the nodes whose present incarnation began with empty memory.
	Blank map[yr.Node]bool
	// Fallbacks belong to the latest map. Next updates them.
	Fallbacks Fallbacks

	ranked  []contender
	home    [yr.Slots]uint16 // index in the map's Nodes, or yr.NoNode
	replica [yr.Slots]uint16
}

// Next is the map that follows m, which may be nil, with the given version. living
// are all nodes that have not been declared dead. changed is false if the next map
// says nothing new.
func (p *Planner) Next(m *yr.SlotMap, version uint64, living []yr.SlotNode, reports []Report) (next *yr.SlotMap, changed bool) {
	s := &step{SlotMap: begin(m)}
	s.Version = version
	for _, r := range s.current(reports) {
		s.hear(r)
	}
	s.seat(living, p.Blank)
	for slot := range s.Home {
		s.failOver(slot)
		p.fallBack(s, slot)
		p.keepFallback(s, slot)
	}
	p.rank(s.Nodes)
	s.left = max(Moving, MovingEach*len(living)) - s.unsettled()
	birthplace := s.birthplace(m)
	for slot := range s.Home {
		switch {
		case s.Offline(slot):
		case s.Home[slot] == yr.NoNode && birthplace != yr.NoNode && birthplace != p.home[slot]:
			s.move(slot, birthplace, p.home[slot])
		case s.stalled[slot] && s.Sync[slot] == yr.SlotInSync:
			s.replaceReplica(slot, p.substitute(slot, s.Home[slot], s.Replica[slot]))
		case p.replicaIsFallback(m, s.SlotMap, slot): // it would delete its copy if it were replaced
		default:
			s.move(slot, p.home[slot], p.replica[slot])
		}
		p.Fallbacks[slot] = p.fallbackIn(m, s.SlotMap, slot)
	}
	if m != nil && s.Born != m.Born {
		s.PreviousBirth = m.LastBirth()
	}
	return s.SlotMap, s.changed
}

func begin(m *yr.SlotMap) *yr.SlotMap {
	if m != nil {
		next := *m
		next.Nodes = slices.Clone(m.Nodes)
		return &next
	}
	next := new(yr.SlotMap)
	for slot := range next.Home {
		next.Home[slot], next.Replica[slot] = yr.NoNode, yr.NoNode
	}
	return next
}

// step is a map in the making.
type step struct {
	*yr.SlotMap
	fates   []fate // parallel to Nodes
	left    int    // slots that may be set in motion yet
	changed bool

	stalled [yr.Slots]bool // the home asks for another replica
}

// current returns the last report about each slot, of those that its home has made since the slot last changed.
func (s *step) current(reports []Report) map[yr.Slot]Report {
	last := make(map[yr.Slot]Report)
	for _, r := range reports {
		if r.Slot >= yr.Slots || s.Since[r.Slot] > r.Version || s.Replica[r.Slot] == yr.NoNode {
			continue
		}
		if home := s.At(s.Home[r.Slot]); home != nil && home.ID == r.Node && home.Incarnation == r.Incarnation && !home.Unreachable() {
			last[r.Slot] = r
		}
	}
	return last
}

// hear takes in what a home says about its replica.
func (s *step) hear(r Report) {
	slot := int(r.Slot)
	switch {
	case r.InSync:
		s.line(slot, s.Home[slot], s.Replica[slot], yr.SlotInSync)
	case !r.Stalled || s.SecondCopy(slot) == yr.NoNode:
		s.line(slot, s.Home[slot], s.Replica[slot], yr.SlotCopying)
	case s.Sync[slot] == yr.SlotCopying:
		s.cancelCopy(slot)
	default:
		s.line(slot, s.Home[slot], s.Replica[slot], yr.SlotInSync)
		s.stalled[slot] = true
	}
}

// replaceReplica begins a copy to a substitute, if there is one. The replica is the standby meanwhile.
func (s *step) replaceReplica(slot int, substitute uint16) {
	if previous := s.Replica[slot]; substitute != yr.NoNode {
		s.line(slot, s.Home[slot], substitute, yr.SlotCopying)
		s.SetStandby(slot, previous)
	}
}

// line changes a slot.
func (s *step) line(slot int, home, replica uint16, sync yr.SlotSync) {
	s.Home[slot], s.Replica[slot], s.Sync[slot], s.Since[slot] = home, replica, sync, s.Version
	s.SetStandby(slot, yr.NoNode)
	s.changed = true
}

// cancelCopy makes the standby of a slot its replica again.
func (s *step) cancelCopy(slot int) { s.line(slot, s.Home[slot], s.Standby(slot), yr.SlotInSync) }

// seat brings Nodes up to date. A node keeps its place as long as it lives.
func (s *step) seat(living []yr.SlotNode, blank map[yr.Node]bool) {
	places := make(map[yr.Node]int, len(s.Nodes))
	for i, n := range s.Nodes {
		if n.ID != "" {
			places[n.ID] = i
		}
	}
	s.fates = make([]fate, len(s.Nodes), len(s.Nodes)+len(living))
	isLiving := make([]bool, len(s.Nodes))
	var fresh []yr.SlotNode
	for _, n := range living {
		i, known := places[n.ID]
		if !known {
			if n.Incarnation > 1 { // a node that skips maps may not have seen it leave
				n.Returned = s.Version
			}
			fresh = append(fresh, n)
			continue
		}
		isLiving[i], s.fates[i] = true, fateOf(&s.Nodes[i], &n, blank[n.ID])
		if n.Returned = s.Nodes[i].Returned; hasReturned(&s.Nodes[i], &n) {
			n.Returned = s.Version
		}
		if s.fates[i] == same && n.State == yr.NodeStarting && s.Nodes[i].State == yr.NodeReady {
			n.State = yr.NodeReady // a new leader has not heard of it yet
		}
		if n.Since = s.Nodes[i].Since; n != s.Nodes[i] {
			s.occupy(i, n)
		}
	}
	free := 0
	for _, n := range fresh {
		for free < len(s.Nodes) && (s.Nodes[free].ID != "" || s.fates[free] == same) {
			free++
		}
		if free == len(s.Nodes) {
			s.Nodes, s.fates = append(s.Nodes, yr.SlotNode{}), append(s.fates, gone)
		}
		s.fates[free] = same
		s.occupy(free, n)
	}
	// Whoever is gone leaves its place only now: no slot of it may go to a newcomer.
	for i, lives := range isLiving {
		if !lives && s.fates[i] == gone && s.Nodes[i].ID != "" {
			s.occupy(i, yr.SlotNode{})
		}
	}
}

func (s *step) occupy(i int, n yr.SlotNode) {
	n.Since = s.Version
	s.Nodes[i] = n
	s.changed = true
}

func (s *step) unsettled() (count int) {
	for slot, replica := range s.Replica {
		if replica != yr.NoNode && s.Sync[slot] != yr.SlotInSync && !s.Offline(slot) {
			count++
		}
	}
	return count
}

// move brings a slot one step nearer to the nodes that should have it.
func (s *step) move(slot int, home, replica uint16) {
	now, next, sync := s.Home[slot], s.Replica[slot], s.Sync[slot]
	if now == yr.NoNode { // nobody who lives had all of it
		if home != yr.NoNode {
			s.line(slot, home, replica, yr.SlotCopying)
			s.Born[slot] = s.Version
		}
		return
	}
	to := replica // whom the home should have beside it
	if now != home {
		to = home
	}
	switch {
	case sync == yr.SlotHandingOver, sync == yr.SlotRestoring: // until the home has opened it
	case sync == yr.SlotInSync && now != home && (next == home || s.barred(now) && !s.barred(next)):
		if s.left > 0 {
			s.left--
			s.line(slot, next, now, yr.SlotHandingOver)
		}
	case next == to:
	case to != yr.NoNode && s.Standby(slot) == to && !s.barred(next): // the right replica has stalled
	case s.Standby(slot) != yr.NoNode:
		s.cancelCopy(slot) // the next map begins the right one
	case sync == yr.SlotInSync:
		if s.left > 0 {
			s.left--
			s.line(slot, now, to, yr.SlotCopying)
			if to != yr.NoNode {
				s.SetStandby(slot, next)
			}
		}
	default:
		s.line(slot, now, to, yr.SlotCopying)
	}
}

func (s *step) barred(i uint16) bool { return s.Nodes[i].State.YieldsKeys() }

// Released reports whether a node that is being emptied has given up its slots, as
// far as there is anybody to take them.
func Released(m *yr.SlotMap, node yr.Node) bool {
	if m == nil {
		return false // not known yet
	}
	return !HasSuccessor(m, node) || !Has(m, node)
}

// Has reports whether a node is home, replica or standby of any slot.
func Has(m *yr.SlotMap, node yr.Node) bool { return Count(m, node) > 0 }

// Count returns the number of slots of which a node is home, replica or standby.
func Count(m *yr.SlotMap, node yr.Node) (count int) {
	at := slices.IndexFunc(m.Nodes, func(n yr.SlotNode) bool { return n.ID == node })
	for slot := range m.Home {
		if int(m.Home[slot]) == at || int(m.Replica[slot]) == at || int(m.Standby(slot)) == at {
			count++
		}
	}
	return count
}
