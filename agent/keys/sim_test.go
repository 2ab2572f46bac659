package keys_test

import (
	"container/heap"
	"fmt"
	"math/rand/v2"
	"time"

	"yr/agent/keys"
	"yr/master/slots"
	"yr/pkg/clustertime"
	"yr/pkg/wire"
	"yr/pkg/yr"
)

// A cluster in one goroutine: real Nodes and the real leader's decisions (leader_test.go), with a clock and links that
// are made here. Everything that happens follows from the seed.

// world is where it happens.
type world struct {
	rand   *rand.Rand
	now    time.Time
	events events
	count  int // of events, to order those at the same time
	faults int
	frames int // that nodes have sent to each other
	nodes  []*member
	leader *leader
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
	w         *world
	id        yr.Node
	tag       yr.Tag
	table     *keys.Memory
	full      bool          // see limitedTable
	slowSave  time.Duration // that its saves take longer than those of others
	skew      time.Duration
	suspended time.Duration // in total; no clock of the member shows it
	wallStep  time.Duration // of the wall clock alone
	clock     *clustertime.Clock
	up        bool
	leaving   bool   // its slots go to others, and then it ends
	life      uint64 // counts daemons and rejoinings
	paused    time.Time
	mute      time.Time // until then it and the leader do not hear each other
	links     map[*member]*link
	follower  slots.Follower
	joined    uint64 // incarnation by the leader, 0: not a member
	blank     bool   // its memory has been empty since the last registration
	fetching  bool   // a slot map is on its way, or is being confirmed
	telling   bool   // its reports about slots are about to be sent
	tick      int    // of the last one planned
	dropped   map[yr.ID]bool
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
	w := &world{
		rand: rand.New(rand.NewPCG(seed, 1)), now: withMonotonicReading(time.Unix(1_800_000_000, 0)),
		log: func(string, ...any) {},
	}
	w.leader = newLeader(w)
	for i := range size {
		w.add(fmt.Sprintf("n%d", i))
	}
	return w
}

// add starts a new machine.
func (w *world) add(id string) *member {
	m := &member{
		w: w, id: yr.Node(id), tag: yr.Tag([]byte(fmt.Sprintf("%03s", id))), table: keys.NewMemory(), blank: true,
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
	m.up, m.follower = true, slots.Follower{}
	m.links = map[*member]*link{}
	o := keys.Options{Host: m, Table: limitedTable{m.table, m}, Cluster: m, Node: m.id, Tag: m.tag}
	storage := &reach{m: m}
	m.clock = new(clustertime.Clock)
	o.Groups, o.ClusterTime = m, m.clock.At
	o.Suspended = func(time.Time) time.Duration { return m.suspended }
	if m.w.shelf != nil {
		o.SecondLevel = storage
	}
	m.Node = keys.New(o)
	storage.daemon = m.Node
	m.join()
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
		if a.life != one || b.life != other || !a.up || !b.up || b.joined == 0 {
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
func (m *member) Authority() time.Time { return m.follower.Authority() }

func (m *member) Met(yr.Node) bool { return true }

func (m *member) Send(to yr.Node, add func([]byte) []byte) {
	o := m.w.member(to)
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

// settled reports whether every slot has a home and, if there are two nodes, a replica
// that has everything.
func (w *world) settled() bool {
	m := w.leader.slots
	if m == nil || w.leader.thinking {
		return false
	}
	members := 0
	for _, n := range w.nodes {
		if w.leader.isMember(n) != n.up || n.up && !n.isSettled() {
			return false
		}
		if n.up {
			members++
		}
		for _, l := range n.links {
			if l.cut.After(w.now) || l.slow.After(w.now) {
				return false
			}
		}
	}
	for i := range m.Home {
		if m.Home[i] == yr.NoNode || members > 1 && m.Sync[i] != yr.SlotInSync {
			return false
		}
	}
	return true
}

// isSettled reports whether a running node has no fault, and has the newest map and the authority to act on it.
func (m *member) isSettled() bool {
	w := m.w
	if m.leaving || m.paused.After(w.now) || m.mute.After(w.now) {
		return false
	}
	return w.leader.table.Alive(m.id, m.joined) && m.follower.Map() == w.leader.slots && m.Authority().After(m.Now())
}

// describe tells how the cluster stands, for a test that fails.
func (w *world) describe() string {
	m := w.leader.slots
	s := fmt.Sprintf("events %d version %d members %d ", w.count, m.Version, len(w.leader.table.Members()))
	c := map[string]int{}
	for i := range m.Home {
		c[fmt.Sprint(m.Home[i], m.Replica[i], m.Sync[i])]++
	}
	s += fmt.Sprint(c)
	for _, n := range w.nodes {
		s += fmt.Sprint("\n", n.id, " map ", versionOf(n.follower.Map()), " until ", n.Authority().Sub(n.Now()), " joined ", n.joined, n.Describe())
	}
	return s
}
