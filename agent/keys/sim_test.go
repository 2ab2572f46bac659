package keys_test

import (
	"container/heap"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"yr/agent/keys"
	"yr/master/slots"
	"yr/pkg/wire"
	"yr/pkg/yr"
)

// A cluster in one goroutine: real Nodes and the real planner of slot maps, with a
// clock, links and a leader that are made here. Everything that happens follows from
// the seed.

// world is where it happens.
type world struct {
	rand   *rand.Rand
	now    time.Time
	events events
	count  int // of events, to order those at the same time
	faults int
	frames int // that nodes have sent to each other
	nodes  []*member
	leader leader
	shelf  *shelf // the second level, if there is one
	log    func(format string, args ...any)
}

type event struct {
	at  time.Time
	seq int
	run func()
}

type events []event

func (e events) Len() int { return len(e) }
func (e events) Less(i, j int) bool {
	return e[i].at.Before(e[j].at) || e[i].at.Equal(e[j].at) && e[i].seq < e[j].seq
}
func (e events) Swap(i, j int) { e[i], e[j] = e[j], e[i] }
func (e *events) Push(x any)   { *e = append(*e, x.(event)) } //nolint:forcetypeassert // nothing else is in it
func (e *events) Pop() any {
	last := (*e)[len(*e)-1]
	*e = (*e)[:len(*e)-1]
	return last
}

// member is a machine: its daemon has several lives, and its clock is a little off.
type member struct {
	*keys.Node
	w            *world
	id           yr.Node
	tag          yr.Tag
	table        *keys.Memory
	full         bool // see limitedTable
	skew         time.Duration
	wallStep     time.Duration // of the wall clock alone
	up           bool
	leaving      bool   // its slots go to others, and then it ends
	life         uint64 // counts daemons and rejoinings
	paused       time.Time
	mute         time.Time // until then it and the leader do not hear each other
	links        map[*member]*link
	slots        *yr.SlotMap // the last that was given to Node
	joined       uint64      // incarnation by the leader, 0: not a member
	registered   uint64      // the last such incarnation, which the leader keeps while the daemon restarts
	acked        time.Time   // when the last acknowledged report was asked
	version      uint64      // that the leader had then
	until        time.Time
	outages      uint64 // by the leader
	knownOutages uint64 // by the last acknowledged report
	unreachable  bool   // by the leader
	tick         int    // of the last one planned
	dropped      map[yr.ID]bool
}

// link is what one member sends to another.
type link struct {
	to    uint64 // life of the other that it has met, 0: none
	early [][]byte
	way   []parcel  // in the order in which they were sent
	cut   time.Time // nothing arrives until then
	slow  time.Time // everything takes long until then
	lose  wire.Type // the next frame of that type gets lost, which no link does that works
}

// parcel is a frame between two lives.
type parcel struct {
	from, to uint64
	frame    []byte
}

func newWorld(seed uint64, size int) *world {
	w := &world{rand: rand.New(rand.NewPCG(seed, 1)), now: withMonotonicReading(time.Unix(1_800_000_000, 0)), log: func(string, ...any) {}}
	w.leader = leader{w: w, heard: map[*member]time.Time{}, planner: &slots.Planner{NodesConfirm: true}}
	w.leader.timeouts = yr.NodeTimeouts{Unreachable: 5 * time.Second, Dead: 12 * time.Second}
	for i := range size {
		w.add(fmt.Sprintf("n%d", i))
	}
	return w
}

// add starts a new machine.
func (w *world) add(id string) *member {
	m := &member{
		w: w, id: yr.Node(id), tag: yr.Tag([]byte(fmt.Sprintf("%3s", id))), table: keys.NewMemory(),
		skew: time.Duration(w.rand.IntN(200)) * time.Millisecond, links: map[*member]*link{}, dropped: map[yr.ID]bool{},
	}
	w.nodes = append(w.nodes, m)
	m.start()
	return m
}

func (w *world) after(d time.Duration, run func()) {
	w.count++
	heap.Push(&w.events, event{w.now.Add(d), w.count, run})
}

// delay is how long a message or a decision takes, mostly little.
func (w *world) delay() time.Duration {
	d := time.Duration(50+w.rand.IntN(500)) * time.Microsecond
	if w.rand.IntN(20) == 0 {
		d += time.Duration(w.rand.IntN(20)) * time.Millisecond
	}
	return d
}

// run lets time pass.
func (w *world) run(d time.Duration) {
	end := w.now.Add(d)
	for len(w.events) > 0 && !w.events[0].at.After(end) {
		e := heap.Pop(&w.events).(event) //nolint:forcetypeassert // nothing else is in it
		w.now = e.at
		e.run()
	}
	w.now = end
}

// until lets time pass until something is true.
func (w *world) until(limit time.Duration, f func() bool) bool {
	for end := w.now.Add(limit); w.now.Before(end); {
		if f() {
			return true
		}
		w.run(5 * time.Millisecond)
	}
	return f()
}

// start begins a life of a daemon, with what the machine's memory has.
func (m *member) start() {
	m.life++
	m.up, m.joined, m.slots, m.until, m.acked = true, 0, nil, time.Time{}, time.Time{}
	m.links = map[*member]*link{}
	o := keys.Options{Host: m, Table: limitedTable{m.table, m}, Cluster: m, Node: m.id, Tag: m.tag}
	if m.w.shelf != nil {
		o.SecondLevel = &reach{m, m.life}
	}
	m.Node = keys.New(o)
	m.join()
	m.report(m.life)
	m.meetAll()
}

// join registers with the leader.
func (m *member) join() {
	life := m.life
	m.w.after(m.w.delay(), func() {
		if m.life != life || !m.up {
			return
		}
		m.joined = m.w.leader.register(m)
	})
}

func (m *member) meetAll() {
	for _, o := range m.w.nodes {
		if o != m {
			m.w.meet(m, o)
		}
	}
}

// meet connects two daemons in their present lives.
func (w *world) meet(a, b *member) {
	one, other := a.life, b.life
	w.after(w.delay(), func() {
		if a.life != one || b.life != other || !a.up || !b.up {
			return
		}
		if later := maxTime(a.paused, b.paused); later.After(w.now) { // it takes both
			w.after(later.Sub(w.now), func() { w.meet(a, b) })
			return
		}
		for _, side := range [2][2]*member{{a, b}, {b, a}} {
			m, o := side[0], side[1]
			l := m.link(o)
			if l.to == o.life {
				continue
			}
			if l.to != 0 {
				l.to, l.early = 0, nil
				m.NodeLost(o.id, false)
			}
			early := l.early
			l.to, l.early = o.life, nil
			for _, frame := range early {
				m.send(o, l, frame)
			}
		}
	})
}

func (m *member) link(o *member) *link {
	l := m.links[o]
	if l == nil {
		l = &link{}
		m.links[o] = l
	}
	return l
}

// crash ends the daemon, and kill the machine.
func (m *member) crash() {
	m.up = false
	m.life++
}

func (m *member) kill() {
	m.crash()
	m.table = nil
}

// act runs f when the daemon is not paused, if it still has this life.
func (m *member) act(life uint64, f func()) {
	if m.life != life || !m.up {
		return
	}
	if m.paused.After(m.w.now) {
		m.w.after(m.paused.Sub(m.w.now), func() { m.act(life, f) })
		return
	}
	f()
	m.plan()
}

// plan calls Tick when the node wants it.
func (m *member) plan() {
	if !m.up {
		return
	}
	m.tick++
	number, life := m.tick, m.life
	if d := m.Tick(); d > 0 {
		m.w.after(d, func() {
			if m.tick == number {
				m.act(life, func() {})
			}
		})
	}
}

// The Host and the Cluster of a Node.

func (m *member) Now() time.Time       { return stepWallClock(m.w.now.Add(m.skew), m.wallStep) }
func (m *member) Drop(id yr.ID)        { m.dropped[id] = true }
func (m *member) Authority() time.Time { return m.until }

func (m *member) Met(yr.Node) bool { return true }

func (m *member) Send(to yr.Node, add func([]byte) []byte) {
	i := slices.IndexFunc(m.w.nodes, func(o *member) bool { return o.id == to })
	o := m.w.nodes[i]
	l, frame := m.link(o), add(nil)
	m.w.frames++
	if l.to == 0 {
		l.early = append(l.early, frame)
		return
	}
	m.send(o, l, frame)
}

// send puts a frame on its way. Where it waits, for a link or for a receiver that stands
// still, it is taken in its turn, and so are frames of a sender that stood still meanwhile.
func (m *member) send(o *member, l *link, frame []byte) {
	l.way = append(l.way, parcel{m.life, l.to, frame})
	d := m.w.delay()
	if l.slow.After(m.w.now) {
		d += time.Duration(m.w.rand.IntN(300)) * time.Millisecond
	}
	m.w.after(d, func() { m.arrive(o, l) })
}

func (m *member) arrive(o *member, l *link) {
	w := m.w
	if later := maxTime(l.cut, o.paused); later.After(w.now) && o.up {
		w.after(later.Sub(w.now)+w.delay(), func() { m.arrive(o, l) })
		return
	}
	p := l.way[0]
	l.way = l.way[1:]
	o.act(p.to, func() {
		if o.link(m).to != p.from {
			return // of a life that is over
		}
		h, body, _, err := wire.Next(p.frame)
		if l.lose != 0 && h.Type == l.lose {
			l.lose = 0
			return
		}
		if err == nil {
			err = o.Frame(m.id, h, body)
		}
		if err != nil {
			panic(fmt.Sprintf("%s sent %s what it does not take: %v", m.id, o.id, err))
		}
	})
}

func maxTime(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

func (m *member) SlotsInSync(version uint64, list []yr.Slot) {
	m.tellLeader(list, slots.Report{Version: version, InSync: true})
}

func (m *member) SlotsStalled(version uint64, list []yr.Slot) {
	m.tellLeader(list, slots.Report{Version: version, Stalled: true})
}

func (m *member) SlotsAlone(version uint64, list []yr.Slot) {
	m.tellLeader(list, slots.Report{Version: version})
}

func (m *member) tellLeader(list []yr.Slot, r slots.Report) {
	incarnation := m.joined
	m.w.after(max(m.mute.Sub(m.w.now), 0)+m.w.delay(), func() {
		for _, slot := range list {
			r.Node, r.Incarnation, r.Slot = m.id, incarnation, slot
			m.w.leader.reports = append(m.w.leader.reports, r)
		}
		m.w.leader.think()
	})
}

// report tells the leader every second that this daemon lives.
func (m *member) report(life uint64) {
	m.w.after(time.Second, func() {
		m.act(life, func() {
			asked, incarnation := m.Now(), m.joined
			m.w.after(m.w.delay(), func() {
				if m.life != life || m.mute.After(m.w.now) {
					return
				}
				alive, version := m.w.leader.hear(m, incarnation)
				outages := m.outages
				m.w.after(m.w.delay(), func() {
					m.act(life, func() {
						if alive {
							m.acked, m.version, m.knownOutages = asked, version, outages
							m.extend()
						} else if incarnation != 0 && m.joined == incarnation {
							m.rejoin()
						}
					})
				})
			})
			m.report(m.life)
		})
	})
}

func (m *member) extend() {
	if m.slots != nil && m.slots.Version >= m.version && !m.acked.IsZero() && slices.ContainsFunc(m.slots.Nodes, func(n yr.SlotNode) bool {
		return n.ID == m.id && n.Incarnation == m.joined && !n.Unreachable() && n.Outages >= m.knownOutages
	}) {
		m.until = m.acked.Add(4 * time.Second)
	}
}

// rejoin is for a daemon that was given up and lives: whatever it shared is gone.
func (m *member) rejoin() {
	m.w.log("%s was given up and joins again", m.id)
	m.life++
	m.joined, m.until, m.acked = 0, time.Time{}, time.Time{}
	for _, o := range m.w.nodes {
		if l := m.links[o]; l != nil {
			l.to, l.early = 0, nil
			m.NodeLost(o.id, false)
		}
	}
	m.join()
	m.report(m.life)
	m.meetAll()
}

// give hands a slot map to the node.
func (m *member) give(s *yr.SlotMap) {
	life := m.life
	if m.mute.After(m.w.now) {
		m.w.after(m.mute.Sub(m.w.now)+m.w.delay(), func() { m.give(s) })
		return
	}
	m.w.after(m.w.delay(), func() {
		m.act(life, func() {
			if m.slots != nil && m.slots.Version >= s.Version || m.joined == 0 || !m.confirm(s) {
				return
			}
			m.Map(s, m.joined)
			m.slots = s
			m.extend()
		})
	})
}

// confirm reports whether the leader lets the node act on a map.
func (m *member) confirm(s *yr.SlotMap) bool {
	have := uint64(0)
	if m.slots != nil {
		have = m.slots.Version
	}
	if self := slots.MustConfirm(s, have, m.id); self == nil || self.Incarnation < m.joined {
		return true
	}
	_, alive := m.w.leader.heard[m]
	if alive = alive && !m.unreachable; alive {
		m.w.leader.planner.Fallbacks.Confirm(m.w.leader.slots, m.id, s.Version)
	}
	return alive && !slots.HadOutageAfter(m.w.leader.slots, m.id, s.Version)
}

// leader is the master: it knows who lives, and makes the slot maps.
type leader struct {
	w           *world
	heard       map[*member]time.Time // members
	incarnation uint64
	slots       *yr.SlotMap
	planner     *slots.Planner
	reports     []slots.Report
	thinking    bool
	timeouts    yr.NodeTimeouts // zero: as in version 0.3
}

func (l *leader) register(m *member) uint64 {
	l.incarnation++
	l.heard[m] = l.w.now
	m.joined, m.registered, m.unreachable, m.outages = l.incarnation, l.incarnation, false, 0
	l.think()
	if l.slots != nil {
		m.give(l.slots)
	}
	l.watch(m, l.incarnation)
	return l.incarnation
}

func (l *leader) hear(m *member, incarnation uint64) (alive bool, version uint64) {
	if _, ok := l.heard[m]; !ok || m.joined != incarnation || incarnation == 0 {
		return false, 0
	}
	l.heard[m] = l.w.now
	if m.unreachable {
		m.unreachable = false
		l.think()
	}
	return true, l.slots.Version
}

// watch declares a silent member unreachable, and later dead.
func (l *leader) watch(m *member, incarnation uint64) {
	l.w.after(100*time.Millisecond, func() {
		heard, ok := l.heard[m]
		switch {
		case !ok || m.joined != incarnation && m.joined != 0:
		case l.w.now.Sub(heard) < 5*time.Second:
			l.watch(m, incarnation)
		case l.w.now.Sub(heard) < l.timeouts.Dead:
			if !m.unreachable {
				l.w.log("%s is unreachable", m.id)
				m.unreachable = true
				m.outages++
				l.think()
			}
			l.watch(m, incarnation)
		default:
			l.w.log("%s is dead", m.id)
			l.bury(m)
		}
	})
}

// bury gives a member up, and tells the others.
func (l *leader) bury(m *member) {
	life := m.life
	if !m.up {
		life--
	}
	delete(l.heard, m)
	l.think()
	for _, o := range l.w.nodes {
		if o != m {
			o.mourn(m, life)
		}
	}
}

// leave has a node give up its slots, and end when it has none.
func (m *member) leave() {
	m.leaving = true
	m.w.leader.think()
	m.awaitRelease()
}

func (m *member) awaitRelease() {
	m.w.after(50*time.Millisecond, func() {
		l := &m.w.leader
		if _, member := l.heard[m]; !member || !m.up || !slots.Released(l.slots, m.id) || m.slots == nil || m.slots.Version != l.slots.Version {
			if m.table != nil {
				m.awaitRelease()
			}
			return
		}
		m.w.log("%s has left", m.id)
		m.kill()
		l.bury(m)
	})
}

// mourn tells a node that another one's life is over.
func (m *member) mourn(dead *member, life uint64) {
	own, delay := m.life, m.w.delay()
	if m.w.rand.IntN(3) == 0 { // it is looked whether the node has another life
		delay += time.Duration(m.w.rand.IntN(10_000)) * time.Millisecond
	}
	m.w.after(delay, func() {
		m.act(own, func() {
			if l := m.link(dead); l.to <= life && !(dead.up && dead.life > life) {
				l.to, l.early = 0, nil
				m.NodeLost(dead.id, true)
			}
		})
	})
}

// think makes the next slot map, soon.
func (l *leader) think() {
	if l.thinking {
		return
	}
	l.thinking = true
	l.w.after(time.Duration(1+l.w.rand.IntN(10))*time.Millisecond, func() {
		l.thinking = false
		var living []yr.SlotNode
		for _, m := range l.w.nodes {
			if _, ok := l.heard[m]; ok {
				state := slots.Ready
				if m.leaving {
					state = slots.Draining
				}
				if m.unreachable {
					state = yr.NodeUnreachable
				}
				living = append(living, yr.SlotNode{
					ID: m.id, Tag: m.tag, Incarnation: m.registered, State: state, Outages: m.outages, Timeouts: l.timeouts,
				})
			}
		}
		version := uint64(1)
		if l.slots != nil {
			version = l.slots.Version + 1
		}
		next, changed := l.planner.Next(l.slots, version, living, l.reports)
		l.reports = nil
		if !changed {
			return
		}
		l.slots = next
		for _, m := range l.w.nodes {
			m.give(next)
		}
		l.think()
	})
}

// settled reports whether every slot has a home and, if there are two nodes, a replica
// that has everything.
func (w *world) settled() bool {
	m := w.leader.slots
	if m == nil || w.leader.thinking {
		return false
	}
	for i := range m.Home {
		if m.Home[i] == yr.NoNode || len(w.leader.heard) > 1 && m.Sync[i] != yr.SlotInSync {
			return false
		}
	}
	for _, n := range w.nodes {
		_, member := w.leader.heard[n]
		if member != n.up || n.up && (n.leaving || n.unreachable || n.paused.After(w.now) || n.mute.After(w.now) || n.slots == nil || n.slots.Version != m.Version || !n.until.After(n.Now())) {
			return false
		}
		for _, l := range n.links {
			if l.cut.After(w.now) || l.slow.After(w.now) {
				return false
			}
		}
	}
	return true
}

// describe tells how the cluster stands, for a test that fails.
func (w *world) describe() string {
	m := w.leader.slots
	s := fmt.Sprintf("events %d version %d members %d ", w.count, m.Version, len(w.leader.heard))
	c := map[string]int{}
	for i := range m.Home {
		c[fmt.Sprint(m.Home[i], m.Replica[i], m.Sync[i])]++
	}
	s += fmt.Sprint(c)
	for _, n := range w.nodes {
		v := uint64(0)
		if n.slots != nil {
			v = n.slots.Version
		}
		s += fmt.Sprint("\n", n.id, " map ", v, " until ", n.until.Sub(n.Now()), " joined ", n.joined, n.Describe())
	}
	return s
}
