package route_test

import (
	"context"
	"sync"
	"time"

	"github.com/stretchr/testify/require"

	"yr/master/slots"
	"yr/pkg/yr"
)

// seats is the part of the leader that says which node is home of which keys. A lab
// has it from the moment on that somebody asks for it.
type seats struct {
	mu      sync.Mutex
	planner slots.Planner
	current *yr.SlotMap
	reports []slots.Report
	more    chan struct{}
}

// withKeys has the nodes of a lab share the keys, and returns when they do.
func (l *lab) withKeys() {
	l.t.Helper()
	l.mu.Lock()
	l.seats = &seats{more: make(chan struct{}, 1)}
	l.mu.Unlock()
	end := make(chan struct{})
	l.wg.Go(func() {
		for {
			select {
			case <-end:
				return
			case <-l.seats.more:
			}
			for l.reseat() {
			}
		}
	})
	l.t.Cleanup(func() { close(end) })
	l.seats.again()
	l.seated()
}

// unseat takes a node's slots away before the others hear that it is dead.
func (l *lab) unseat(n *node) {
	l.mu.Lock()
	l.dead[n.name] = true
	l.mu.Unlock()
	l.seats.again()
}

func (s *seats) again() {
	select {
	case s.more <- struct{}{}:
	default:
	}
}

// seated waits until every slot has a home and a replica that knows everything.
func (l *lab) seated() {
	l.t.Helper()
	require.Eventually(l.t, func() bool {
		living := len(l.living())
		l.seats.mu.Lock()
		defer l.seats.mu.Unlock()
		m := l.seats.current
		if m == nil {
			return false
		}
		nodes := 0
		for _, n := range m.Nodes {
			if n.ID != "" {
				nodes++
			}
		}
		for i := range m.Home {
			if m.Home[i] == yr.NoNode || living > 1 && m.Sync[i] != yr.SlotInSync {
				return false
			}
		}
		return nodes == living
	}, 20*time.Second, 5*time.Millisecond)
}

func (l *lab) living() (list []yr.SlotNode) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, name := range []yr.Node{"a", "b", "c", "d", "e"} {
		if n := l.nodes[name]; n != nil && !l.dead[name] {
			state := yr.NodeReady
			if l.drained[name] {
				state = yr.NodeDraining
			}
			list = append(list, yr.SlotNode{ID: name, Tag: n.tag, Incarnation: 1 + l.life[name], State: state})
		}
	}
	return list
}

// drain takes the keys from a node that is to leave.
func (l *lab) drain(n *node) {
	l.mu.Lock()
	l.drained[n.name] = true
	l.mu.Unlock()
	n.router.Drain(true, true, false)
	l.seats.again()
}

// reseat makes the next map, if there is anything new, and gives it to all.
func (l *lab) reseat() bool {
	living := l.living()
	s := l.seats
	s.mu.Lock()
	version := uint64(1)
	if s.current != nil {
		version = s.current.Version + 1
	}
	next, changed := s.planner.Next(s.current, version, living, s.reports)
	s.reports = nil
	if changed {
		s.current = next
	}
	s.mu.Unlock()
	if !changed {
		return false
	}
	for _, n := range living {
		l.giveSlots(n.ID, n.Incarnation)
	}
	return true
}

func (l *lab) giveSlots(name yr.Node, incarnation uint64) {
	l.mu.Lock()
	n := l.nodes[name]
	l.mu.Unlock()
	r := n.current() // before it is known whose life it is: the next daemon is told of its own
	l.mu.Lock()
	former := l.down[name] || 1+l.life[name] != incarnation
	l.mu.Unlock()
	if !former {
		r.Slots(l.seats.current, incarnation)
	}
}

func (p *place) Authority() time.Time {
	p.lab.mu.Lock()
	defer p.lab.mu.Unlock()
	if p.lab.dead[p.own.name] {
		return time.Time{}
	}
	return time.Now().Add(4 * time.Second)
}

func (p *place) SlotsInSync(version uint64, list []yr.Slot) {
	p.report(list, slots.Report{Version: version, InSync: true})
}

func (p *place) SlotsStalled(version uint64, list []yr.Slot) {
	p.report(list, slots.Report{Version: version, Stalled: true})
}

func (p *place) SlotsAlone(version uint64, list []yr.Slot) {
	p.report(list, slots.Report{Version: version})
}

func (p *place) ClusterTime(now time.Time) time.Time { return now }

func (p *place) ChangeKeyGroups(context.Context, yr.KeyGroupChange) (uint64, error) {
	return 0, yr.E("change groups", yr.Internal, "these tests write no replicated keys")
}

func (p *place) report(list []yr.Slot, r slots.Report) {
	p.lab.mu.Lock()
	incarnation, s := 1+p.lab.life[p.own.name], p.lab.seats
	p.lab.mu.Unlock()
	s.mu.Lock()
	for _, slot := range list {
		r.Node, r.Incarnation, r.Slot = p.own.name, incarnation, slot
		s.reports = append(s.reports, r)
	}
	s.mu.Unlock()
	s.again()
}
