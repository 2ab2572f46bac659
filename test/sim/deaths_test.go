package sim

// What the test has destroyed, which alone excuses a loss. A node dies when the test cuts its power or gives it up.
// Slot maps only tell where the keys are. No verdict of the leader excuses anything.

import (
	"slices"
	"sync"
	"time"

	"yr/pkg/yr"
)

const (
	observeEvery  = 20 * time.Millisecond
	returnTimeout = 5 * time.Second // for a node to be heard again after a fault
)

type deaths struct {
	mu        sync.Mutex
	nodes     map[yr.Node]*nodeHistory
	newest    *yr.SlotMap
	slots     [yr.Slots]slotHistory
	stops     []stop
	isStopped bool // the last of the stops goes on
}

// stop is a time in which no daemon was open.
type stop struct{ began, ended time.Time }

type nodeHistory struct {
	incarnation uint64      // when it was last observed
	slots       *yr.SlotMap // likewise

	deadUpTo  uint64    // the newest incarnation that has died
	died      time.Time // when it was last seen dead
	crashed   time.Time // when its daemon was last seen gone
	disturbed time.Time // when it was last seen gone, paused or cut off

	lackedMemory time.Time // when the test last demanded more than was free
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
	outdated    bool   // the test has kept it away, and the other node has gone on without it
}

func (h *slotHistory) allDead() bool {
	a, b := &h.copies[0], &h.copies[1]
	return a.destroyed() && (b.destroyed() || b.outdated) || b.destroyed() && a.outdated
}

func (c *slotCopy) destroyed() bool { return c.node != nil && c.node.deadUpTo >= c.incarnation }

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

// inService reports whether a map has the daemon of a copy as a reachable member.
func (c *slotCopy) inService(m *yr.SlotMap) bool {
	return slices.ContainsFunc(m.Nodes, func(n yr.SlotNode) bool {
		return n.ID == c.name && n.Incarnation == c.incarnation && n.State != yr.NodeUnreachable
	})
}

// disturbed reports whether the test has paused a node or drops any of its packets.
func (n *node) disturbed() bool {
	n.net.mu.Lock()
	defer n.net.mu.Unlock()
	for path, count := range n.net.cut {
		if count > 0 && slices.Contains(path[:], n.machine) {
			return true
		}
	}
	return n.current().run.paused
}

// observe brings the histories up to date, and calls f under their lock.
func (s *simulation) observe(f func(d *deaths)) {
	d, nodes := &s.deaths, s.all()
	d.mu.Lock()
	defer d.mu.Unlock()
	isStopped := true
	for _, n := range nodes {
		run := n.current().run
		isOpen := run != nil && run.open.Load()
		isStopped = isStopped && !isOpen
		if !isOpen || n.disturbed() {
			d.of(n.name).disturbed = time.Now()
		}
		if isOpen {
			d.observeDaemon(n.name, run)
		} else {
			d.of(n.name).crashed = time.Now()
		}
	}
	d.observeStop(isStopped)
	f(d)
}

func (d *deaths) observeStop(isStopped bool) {
	if isStopped && !d.isStopped {
		d.stops = append(d.stops, stop{began: time.Now()})
	}
	if isStopped || d.isStopped {
		d.stops[len(d.stops)-1].ended = time.Now()
	}
	d.isStopped = isStopped
}

// stopsSince returns how often and how long the whole cluster was stopped since then.
func (s *simulation) stopsSince(since time.Time) (count int, lasted time.Duration) {
	s.observe(func(d *deaths) {
		for _, one := range d.stops {
			if one.ended.After(since) {
				count, lasted = count+1, lasted+one.ended.Sub(one.began)
			}
		}
	})
	return count, lasted
}

func (d *deaths) observeDaemon(name yr.Node, run *daemonRun) {
	h, incarnation, m := d.of(name), run.Membership().Incarnation(), run.Membership().Slots()
	h.incarnation = incarnation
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
			keptAway := c.node != nil && time.Since(c.node.disturbed) < returnTimeout
			c.outdated = c.outdated || keptAway && c.name != name && c.since < m.Version && !c.inService(m)
		}
	}
}

func (d *deaths) observeMap(m *yr.SlotMap) {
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
		h := &d.slots[yr.SlotOf(s.chosen.tenant, []byte(key))]
		died = h.allDead() || !h.lost.Before(since)
	})
	return died
}

// anySlotHasDied reports whether both nodes of some slot were ever dead. Any missing replicated key may then be reported lost.
func (s *simulation) anySlotHasDied() (died bool) {
	s.observe(func(d *deaths) {
		for i := 0; i < len(d.slots) && !died; i++ {
			died = d.slots[i].allDead() || !d.slots[i].lost.IsZero()
		}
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

// disturbedSince reports whether the node was down, paused or cut off since then, or had only just returned.
func (n *node) disturbedSince(since time.Time) (disturbed bool) {
	n.cluster.observe(func(d *deaths) { disturbed = since.Sub(d.of(n.name).disturbed) < returnTimeout })
	return disturbed
}

// lackedMemorySince reports whether the test has demanded the node's memory since then.
func (n *node) lackedMemorySince(since time.Time) (lacked bool) {
	n.cluster.observe(func(d *deaths) { lacked = !d.of(n.name).lackedMemory.Before(since) })
	return lacked
}

// daemonEndedSince reports whether the node's daemon has crashed, or has ended in another way, since then.
func (n *node) daemonEndedSince(since time.Time) (ended bool) {
	n.cluster.observe(func(d *deaths) { ended = !d.of(n.name).crashed.Before(since) })
	return ended
}

// anyDisturbedSince reports whether a node was gone, paused or cut off after a moment.
func (s *simulation) anyDisturbedSince(since time.Time) (found bool) {
	s.observe(func(d *deaths) {
		for _, h := range d.nodes {
			found = found || h.disturbed.After(since)
		}
	})
	return found
}
