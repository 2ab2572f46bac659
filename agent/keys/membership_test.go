package keys_test

// The messages between a simulated node and the leader. The real slots.Follower decides about the node's authority.

import (
	"context"
	"slices"
	"time"

	"yr/master"
	"yr/master/slots"
	"yr/master/table"
	"yr/pkg/yr"
)

func (w *world) member(id yr.Node) *member {
	return w.nodes[slices.IndexFunc(w.nodes, func(m *member) bool { return m.id == id })]
}

func versionOf(m *yr.SlotMap) uint64 {
	if m == nil {
		return 0
	}
	return m.Version
}

// carry delivers a message to or from the leader. It waits during a partition, and is lost if the daemon's life ends.
func (m *member) carry(life uint64, deliver func()) {
	m.w.after(max(m.mute.Sub(m.w.now), 0)+m.w.delay(), func() {
		if m.life == life && m.up {
			deliver()
		}
	})
}

// respond delivers a message of the leader when the daemon runs.
func (m *member) respond(life uint64, deliver func()) { m.carry(life, func() { m.act(life, deliver) }) }

// join registers a new incarnation.
func (m *member) join() {
	m.joined, m.fetching, m.telling = 0, false, false
	life, sent, l := m.life, m.Now(), m.w.leader
	m.carry(life, func() {
		incarnation, version := l.register(m), versionOf(l.slots)
		l.heartbeat(m, incarnation)
		micros := l.clock.Micros(m.w.now)
		m.respond(life, func() {
			m.clock.Follow(micros, sent, m.Now())
			m.joined, m.blank = incarnation, false
			m.follower.Registered(m.id, incarnation)
			m.follower.Acknowledged(sent, version, 0)
			m.meetAll()
			m.fetchMap()
			m.sendHeartbeats(life)
		})
	})
}

// rejoin is for a daemon that was given up and lives: whatever it shared is gone.
func (m *member) rejoin() {
	m.w.log("%s was given up and joins again", m.id)
	m.life++
	m.follower.EndAuthority()
	for _, o := range m.w.nodes {
		if l := m.links[o]; l != nil {
			l.to, l.early = 0, nil
			m.NodeLost(o.id, false)
		}
	}
	m.join()
}

func (m *member) sendHeartbeats(life uint64) {
	m.w.after(master.ReportEvery, func() {
		m.act(life, func() {
			m.sendHeartbeats(life)
			if !m.mute.After(m.w.now) {
				m.sendHeartbeat()
				m.sendReports()
			}
		})
	})
}

func (m *member) sendHeartbeat() {
	life, sent, l := m.life, m.Now(), m.w.leader
	m.carry(life, func() {
		switch l.heartbeat(m, m.joined) {
		case table.Accepted:
			version, outages := versionOf(l.slots), l.record(m).Outages
			micros := l.clock.Micros(m.w.now)
			m.respond(life, func() {
				m.clock.Follow(micros, sent, m.Now())
				m.follower.Acknowledged(sent, version, outages)
			})
		case table.Dead:
			m.respond(life, m.rejoin)
		}
	})
}

// fetchMap gives the node the leader's newest map, after a confirmation if that map needs one.
func (m *member) fetchMap() {
	life, next, have := m.life, m.w.leader.slots, versionOf(m.follower.Map())
	if m.fetching || m.joined == 0 || versionOf(next) <= have {
		return
	}
	m.fetching = true
	finish := func(mayAct bool) {
		m.fetching = false
		if !mayAct {
			m.w.after(100*time.Millisecond, m.fetchMap)
			return
		}
		m.Map(next, m.joined)
		m.follower.Give(next, m.id, m.joined)
		m.fetchMap()
	}
	m.respond(life, func() {
		self := slots.MustConfirm(next, have, m.id)
		if self == nil || self.Incarnation < m.joined {
			finish(true)
			return
		}
		m.carry(life, func() {
			m.w.leader.confirm(self, next.Version, func(mayAct bool) { m.respond(life, func() { finish(mayAct) }) })
		})
	})
}

func (m *member) SlotsInSync(version uint64, list []yr.Slot) {
	m.follower.Report(list, slots.Report{Version: version, InSync: true})
	m.sendReports()
}

func (m *member) SlotsStalled(version uint64, list []yr.Slot) {
	m.follower.Report(list, slots.Report{Version: version, Stalled: true})
	m.sendReports()
}

func (m *member) SlotsAlone(version uint64, list []yr.Slot) {
	m.follower.Report(list, slots.Report{Version: version})
	m.sendReports()
}

// ChangeGroups asks again if the leader changes, as the real client does.
func (m *member) ChangeGroups(change yr.KeyGroupChange, done func(uint64, error)) {
	life, l := m.life, m.w.leader
	m.carry(life, func() {
		l.round.ChangeGroups(change)
		l.waiting = append(l.waiting, func(stored bool) {
			version := versionOf(l.slots)
			m.respond(life, func() {
				if stored {
					done(version, nil)
				} else {
					m.ChangeGroups(change, done)
				}
			})
		})
		l.think()
	})
}

func (m *member) sendReports() {
	if m.telling {
		return
	}
	m.telling = true
	m.carry(m.life, func() {
		m.telling = false
		for _, r := range m.follower.Reports() {
			r.Node, r.Incarnation = m.id, m.joined
			m.w.leader.round.Report(r)
			m.w.leader.think()
		}
	})
}

// leave has a node give up its slots, and end when it has none.
func (m *member) leave() {
	m.w.leader.drain(m)
	m.awaitRelease()
}

func (m *member) awaitRelease() {
	m.w.after(50*time.Millisecond, func() {
		l := m.w.leader
		switch {
		case m.table == nil:
		case m.up && l.isMember(m) && m.follower.Map() == l.slots && slots.Released(l.slots, m.id):
			m.w.log("%s has left", m.id)
			m.kill()
			l.apply(l.registry.Leave(context.Background(), m.id, l.record(m).Incarnation))
			l.announceEnd(m)
		default:
			m.awaitRelease()
		}
	})
}
