package sim

// Observed deaths, which alone excuse a loss of data. A node dies when it loses power or the leader declares it dead.
// The kind of a fault excuses nothing.

import (
	"slices"
	"sync"
	"time"

	"yr/pkg/yr"
)

const observeEvery = 20 * time.Millisecond

type deaths struct {
	mu     sync.Mutex
	nodes  map[yr.Node]*nodeHistory
	newest *yr.SlotMap
	slots  [yr.Slots]slotHistory
}

type nodeHistory struct {
	run         *daemonRun  // when it was last observed
	incarnation uint64      // of that daemon
	slots       *yr.SlotMap // likewise
	stopped     bool        // in order, so its absence is no death

	deadUpTo uint64    // the newest incarnation that has died
	died     time.Time // when it was last seen dead
	crashed  time.Time // when its daemon was last seen gone
}

type slotHistory struct {
	copies [2]slotCopy // by the newest map in which the slot had two
	lost   time.Time   // when both were last seen dead
}

type slotCopy struct {
	node        *nodeHistory
	name        yr.Node
	incarnation uint64
	since       uint64 // the version of that map
	outdated    bool   // its daemon has ended, and the other node has gone on without it
}

func (h *slotHistory) allDead() bool {
	return !slices.ContainsFunc(h.copies[:], func(c slotCopy) bool {
		return c.node == nil || !c.outdated && c.node.deadUpTo < c.incarnation
	})
}

func (d *deaths) of(name yr.Node) *nodeHistory {
	if d.nodes == nil {
		d.nodes = map[yr.Node]*nodeHistory{}
	}
	if d.nodes[name] == nil {
		d.nodes[name] = &nodeHistory{}
	}
	return d.nodes[name]
}

func (h *nodeHistory) die(incarnation uint64) {
	h.deadUpTo, h.died = max(h.deadUpTo, incarnation), time.Now()
}

// incarnationIn returns 0 for a node that is no member.
func incarnationIn(m *yr.SlotMap, name yr.Node) uint64 {
	if at := slices.IndexFunc(m.Nodes, func(n yr.SlotNode) bool { return n.ID == name }); at >= 0 {
		return m.Nodes[at].Incarnation
	}
	return 0
}

// observe brings the histories up to date, and calls f under their lock.
func (s *simulation) observe(f func(d *deaths)) {
	d, nodes := &s.deaths, s.all()
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, n := range nodes {
		if run := n.current().run; run != nil && run.open.Load() {
			d.observeDaemon(n.name, run)
		} else {
			d.of(n.name).crashed = time.Now()
		}
	}
	f(d)
}

func (d *deaths) observeDaemon(name yr.Node, run *daemonRun) {
	h, incarnation, m := d.of(name), run.Membership().Incarnation(), run.Membership().Slots()
	if h.run == run && h.incarnation != incarnation {
		h.die(h.incarnation) // it had to register again
	}
	h.stopped = h.stopped && h.run == run
	h.run, h.incarnation = run, incarnation
	if m == nil || m == h.slots {
		return
	}
	h.slots = m
	if d.newest == nil || m.Version > d.newest.Version {
		d.observeMap(m)
	}
	for slot := range d.slots {
		if m.SecondCopy(slot) != yr.NoNode {
			continue
		}
		home := m.At(m.Home[slot])
		if home == nil || home.ID != name || home.Incarnation != incarnation {
			continue
		}
		for i := range d.slots[slot].copies {
			c := &d.slots[slot].copies[i]
			c.outdated = c.outdated || c.name != name && c.since < m.Version && incarnationIn(m, c.name) != c.incarnation
		}
	}
}

func (d *deaths) observeMap(m *yr.SlotMap) {
	if d.newest != nil {
		for _, n := range d.newest.Nodes {
			if h := d.of(n.ID); n.ID != "" && !h.stopped && incarnationIn(m, n.ID) == 0 {
				h.die(n.Incarnation)
			}
		}
	}
	d.newest = m
	copies, now := make([]slotCopy, len(m.Nodes)), time.Now()
	for i, n := range m.Nodes {
		copies[i] = slotCopy{node: d.of(n.ID), name: n.ID, incarnation: n.Incarnation, since: m.Version}
	}
	for slot := range d.slots {
		h := &d.slots[slot]
		if h.allDead() {
			h.lost = now
		}
		if second := m.SecondCopy(slot); second != yr.NoNode {
			h.copies = [2]slotCopy{copies[m.Home[slot]], copies[second]}
		}
	}
}

// slotDiedSince reports whether both nodes that had a key's slot were dead at some time since then.
func (s *simulation) slotDiedSince(key string, since time.Time) (died bool) {
	s.observe(func(d *deaths) {
		h := &d.slots[yr.SlotOf("", []byte(key))]
		died = h.allDead() || !h.lost.Before(since)
	})
	return died
}

// diedSince reports whether the node was dead at some time since then.
func (n *node) diedSince(since time.Time) (died bool) {
	n.cluster.observe(func(d *deaths) {
		h := d.of(n.name)
		died = h.deadUpTo >= h.incarnation || !h.died.Before(since)
	})
	return died
}

// daemonEndedSince reports whether the node's daemon has crashed, or has ended in another way, since then.
func (n *node) daemonEndedSince(since time.Time) (ended bool) {
	n.cluster.observe(func(d *deaths) { ended = !d.of(n.name).crashed.Before(since) })
	return ended
}
