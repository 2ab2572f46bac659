package groups_test

import (
	"time"

	"google.golang.org/protobuf/proto"

	"yr/agent/groups"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/scheduler"
	"yr/scheduler/fair"
)

// lab is a cluster of nodes that do nothing but keep groups. What is sent is in flight
// until step lets it arrive, each node's in order.
type lab struct {
	now    time.Time
	nodes  map[yr.Node]*node
	names  map[groups.Key]groups.Registration
	flight []func()
}

type node struct {
	*lab
	groups.Records // nil, because test/sim has the detached groups

	name   yr.Node
	room   scheduler.Node
	groups *groups.Table
	plans  map[groups.Bundle]scheduler.Plan
	inside map[groups.Bundle]bool // something runs there, until it is ended
	ended  map[string]bool        // groups in which work was ended
}

type job string

func (j job) ID() yr.Job        { return yr.Job(j) }
func (job) Tenant() yr.Tenant   { return "t" }
func (job) Ended() bool         { return false }
func (job) Account() fair.Owner { return fair.Owner{Tenant: "t"} }

func newLab(cores ...float64) *lab {
	l := &lab{now: time.Unix(1, 0), nodes: map[yr.Node]*node{}, names: map[groups.Key]groups.Registration{}}
	for i, n := range cores {
		l.join(yr.Node('a'+rune(i)), n)
	}
	return l
}

func (l *lab) join(name yr.Node, cores float64) {
	has := yr.Resources{yr.CPU: yr.Amount(cores * 1000)}
	n := &node{lab: l, name: name, room: scheduler.Node{ID: name, Capacity: has, Available: has.Clone()}, inside: map[groups.Bundle]bool{}, ended: map[string]bool{}}
	n.plans = map[groups.Bundle]scheduler.Plan{}
	n.groups = groups.New(groups.Options{Host: n, Node: name, Tag: yr.Tag{name[0]}, Capacity: n})
	l.nodes[name] = n
}

func (l *lab) later(f func()) { l.flight = append(l.flight, f) }

// to runs f at another node, if both still live by then: links to the dead are cut.
func (n *node) to(name yr.Node, f func(other *node)) {
	n.later(func() {
		if other := n.nodes[name]; other != nil && n.nodes[n.name] == n {
			f(other)
		}
	})
}

// step lets the first thing arrive; false: there is none.
func (l *lab) step() bool {
	if len(l.flight) == 0 {
		return false
	}
	f := l.flight[0]
	l.flight = l.flight[1:]
	f()
	return true
}

// settle lets everything arrive, and time pass for those who wait to ask again.
func (l *lab) settle() {
	for range 20 {
		for l.step() {
		}
		l.now = l.now.Add(time.Second)
		for _, n := range l.nodes {
			n.groups.Place()
		}
	}
}

// free is the CPU in cores that nobody has reserved.
func (n *node) free() float64 { return n.room.Available[yr.CPU].Float() / 1000 }

// lose has a node die.
func (l *lab) lose(name yr.Node) {
	delete(l.nodes, name)
	for _, n := range l.nodes {
		n.groups.Lost(name, "node "+string(name)+" is dead")
	}
}

// The host.

func (n *node) Now() time.Time                { return n.now }
func (*node) Recovering() bool                { return false }
func (*node) Recovered(f func())              { f() }
func (*node) Changed()                        {}
func (*node) Confirm(yr.ID)                   {}
func (n *node) Occupied(b groups.Bundle) bool { return n.inside[b] }
func (n *node) Settled(_ yr.Tenant, f func()) { n.later(f) }
func (n *node) EndGroup(k groups.Key, _ string) {
	n.ended[k.Name] = true
}

func (n *node) Vacate(b groups.Bundle, _ string) {
	if n.inside[b] { // it takes a moment to end
		n.later(func() { delete(n.inside, b); n.groups.Vacated(b) })
	}
}

func (n *node) ReserveBundle(b groups.Bundle, _ fair.Owner, need yr.Resources) error {
	plans := scheduler.NewFit(scheduler.Request{Need: need})(n.room)
	if plans == nil {
		return yr.E("reserve", yr.ResourceNotEnough, "the node is full")
	}
	n.plans[b] = plans[0]
	n.room.Take(plans[0])
	return nil
}

func (*node) EndBundle(groups.Bundle)         {}
func (n *node) ReleaseBundle(b groups.Bundle) { n.room.Give(n.plans[b]) }

func (n *node) PlaceGroup(q groups.Request, then func(scheduler.GroupPlan, error)) {
	n.later(func() {
		state := scheduler.State{Local: n.name}
		for _, other := range n.nodes {
			state.Nodes = append(state.Nodes, other.room)
		}
		then(scheduler.PlaceGroup(&state, q.Group), nil)
	})
}

func (n *node) Claim(k groups.Key, group yr.ID, bundles int, then func([]byte, yr.Node, error)) {
	n.later(func() {
		if at, taken := n.names[k]; taken && n.nodes[at.Node] != nil && at.Node != n.name {
			then(nil, at.Node, nil)
			return
		}
		n.names[k] = groups.Registration{Node: n.name, Group: group, Bundles: bundles}
		then(group[:], "", nil)
	})
}

func (n *node) Renew(k groups.Key, group yr.ID, then func([]byte)) {
	n.later(func() {
		if n.names[k].Group != group {
			then(nil)
			return
		}
		then(group[:])
	})
}

func (n *node) Drop(k groups.Key, record []byte) {
	n.later(func() {
		if at := n.names[k]; string(at.Group[:]) == string(record) {
			delete(n.names, k)
		}
	})
}

func (n *node) Find(k groups.Key, then func(groups.Registration, error)) {
	n.later(func() {
		at := n.names[k]
		if n.nodes[at.Node] == nil {
			at = groups.Registration{}
		}
		then(at, nil)
	})
}

func (n *node) Tell(name yr.Node, t wire.Type, m proto.Message) {
	n.to(name, func(other *node) {
		switch m := m.(type) {
		case *wirepb.Unreserve:
			_ = other.groups.Unreserve(n.name, m)
		case *wirepb.Reserved:
			_ = other.groups.HandleReserved(n.name, m)
		default:
			panic(t)
		}
	})
}

func (n *node) Reserve(name yr.Node, j groups.Job, m *wirepb.Reserve, then func(*wirepb.Reserved, error)) {
	n.to(name, func(other *node) {
		answer, err := other.groups.Reserve(n.name, j, m, nil)
		other.to(n.name, func(*node) { then(answer, err) })
	})
}

func (n *node) Ask(name yr.Node, m *wirepb.GroupAsk, then func(*wirepb.GroupAnswer, error)) {
	n.to(name, func(other *node) {
		other.groups.Ask(asker(func(m *wirepb.GroupAnswer) {
			n.later(func() { then(m, nil) })
		}), nil, 0, m)
	})
}

// asker takes the answers to a question.
type asker func(m *wirepb.GroupAnswer)

func (a asker) Answer(_ uint64, m *wirepb.GroupAnswer) { a(m) }
