package keys_test

// The leader of the simulation. The real table, planner and registry make all decisions; this file only calls them at
// simulated times, as master/server does at real ones.

import (
	"cmp"
	"context"
	"math/rand/v2"
	"time"

	"yr/master"
	"yr/master/slots"
	"yr/master/table"
	"yr/pkg/cluster"
	"yr/pkg/cluster/inprocess"
	"yr/pkg/clustertime"
	"yr/pkg/yr"
)

type leader struct {
	w        *world
	registry *cluster.Nodes
	table    *table.Table
	planner  *slots.Planner
	slots    *yr.SlotMap // the newest map
	round    *table.Round
	waiting  []func(stored bool) // confirmations in round
	thinking bool                // the round is about to be planned
	clock    *clustertime.Clock
	terms    int
}

func newLeader(w *world) *leader {
	registry := cluster.New(cluster.Options{Node: "leader", KV: inprocess.New()})
	must(0, registry.Open(context.Background()))
	l := &leader{w: w, registry: registry.Nodes(), table: table.New(rand.New(rand.NewPCG(0, 0))), planner: &slots.Planner{}}
	l.table.Timeouts.Dead = 12 * time.Second
	l.takeOver()
	l.expire()
	return l
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// takeOver begins the term of a new leader, which knows only what is stored.
func (l *leader) takeOver() {
	l.takeOverClock()
	l.table.Reset(l.w.now, must(l.registry.List(context.Background())))
	l.table.InheritTimeouts(l.slots)
	l.planner = &slots.Planner{Fallbacks: l.planner.Fallbacks}
	l.endRound(false)
	l.think()
}

// takeOverClock continues with the reading of each machine in turn, as if the new leader ran there.
func (l *leader) takeOverClock() {
	var last clustertime.Checkpoint
	if l.terms > 0 {
		m := l.w.nodes[l.terms%len(l.w.nodes)]
		last.Micros = cmp.Or(m.clock.Micros(m.Now()), l.clock.Micros(l.w.now))
	}
	l.terms++
	l.clock = new(clustertime.Clock)
	l.clock.Lead(last, l.w.now)
}

// apply takes the result of a write to the registry.
func (l *leader) apply(record cluster.NodeRecord, err error) {
	l.table.Apply(l.w.now, must(record, err))
	l.think()
}

func (l *leader) record(m *member) cluster.NodeRecord {
	record, _ := l.table.Record(m.id)
	return record
}

func (l *leader) isMember(m *member) bool { return l.record(m).State == cluster.NodeAlive }

func (l *leader) register(m *member) (incarnation uint64) {
	l.apply(l.registry.Register(context.Background(), cluster.NodeRecord{
		ID: m.id, Identity: string(m.id), Address: string(m.id), Tag: cluster.NodeTag(m.tag), Blank: m.blank,
	}))
	if m.leaving {
		l.drain(m)
	}
	return l.record(m).Incarnation
}

func (l *leader) heartbeat(m *member, incarnation uint64) table.Standing {
	if r := l.record(m); r.Unreachable && r.Incarnation == incarnation {
		l.apply(l.registry.SetUnreachable(context.Background(), m.id, incarnation, false))
	}
	if !l.table.Heard(m.id) {
		l.think()
	}
	return l.table.Report(l.w.now, m.id, incarnation, master.Load{Available: yr.Resources{yr.CPU: 1}})
}

// expire stores the table's verdicts about silent nodes, four times a second.
func (l *leader) expire() {
	l.w.after(250*time.Millisecond, l.expire)
	for _, o := range l.table.Expire(l.w.now) {
		if o.Dead {
			l.giveUp(l.w.member(o.ID))
		} else {
			l.w.log("%s is unreachable", o.ID)
			l.apply(l.registry.SetUnreachable(context.Background(), o.ID, o.Incarnation, true))
		}
	}
}

// giveUp declares a member dead. While most nodes are silent, only an operator does that.
func (l *leader) giveUp(m *member) {
	if l.isMember(m) {
		l.w.log("%s is dead", m.id)
		l.apply(l.registry.Fence(context.Background(), m.id, l.record(m).Incarnation))
		l.announceEnd(m)
	}
}

// drain has a node give its slots to others.
func (l *leader) drain(m *member) {
	m.leaving = true
	if l.isMember(m) {
		l.apply(l.registry.Restrain(context.Background(), m.id, l.record(m).Incarnation, cluster.Restraint{Drain: time.Hour}))
	}
}

// announceEnd tells the other nodes that a node is no member any more.
func (l *leader) announceEnd(m *member) {
	life := m.life
	if !m.up {
		life--
	}
	for _, o := range l.w.nodes {
		if o != m {
			o.mourn(m, life)
		}
	}
}

// confirm tells a node whether it may act on a map, once the next round is stored.
func (l *leader) confirm(self *yr.SlotNode, version uint64, answer func(mayAct bool)) {
	round := l.round
	if l.table.Confirm(round, self.ID, self.Incarnation, version) != nil {
		answer(false)
		return
	}
	l.waiting = append(l.waiting, func(stored bool) { answer(stored && round.MayAct(self.ID, version) == nil) })
	l.think()
}

// think makes the next slot map, soon.
func (l *leader) think() {
	if l.thinking {
		return
	}
	l.thinking = true
	l.w.after(time.Duration(1+l.w.rand.IntN(10))*time.Millisecond, func() {
		l.thinking = false
		l.table.CloseRound(l.round)
		next, changed := l.round.Plan(l.planner, l.slots, 1)
		if changed {
			l.slots = next
		}
		l.endRound(true)
		if !changed {
			return
		}
		for _, m := range l.w.nodes {
			m.fetchMap()
		}
		l.think()
	})
}

func (l *leader) endRound(stored bool) {
	for _, answer := range l.waiting {
		answer(stored)
	}
	l.round, l.waiting = new(table.Round), nil
}
