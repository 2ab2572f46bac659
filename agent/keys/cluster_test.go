package keys_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"yr/test/harness/seeds"
)

// setting is a number from the environment.
// clients begin to use a few keys at all nodes, two at each.
func (h *history) clients(stop *bool, names ...string) {
	h.lastRead = map[string]string{}
	if names == nil {
		names = []string{"a", "b", "c", "d", "e"}
	}
	for i := range 2 * len(h.w.nodes) {
		m := h.w.nodes[i%len(h.w.nodes)]
		c := &client{history: h, id: i, at: m, session: m.tag.NewID(), keys: names, stop: stop}
		h.w.after(time.Duration(i)*time.Millisecond, c.act)
	}
}

// TestKeysAreLinearizable lets one thing after the other happen to a cluster, while
// clients at all nodes read and write a few keys.
func TestKeysAreLinearizable(t *testing.T) {
	seeds.Run(t, 14, func(t *testing.T, seed uint64) {
		w := newWorld(seed, 3)
		w.log = t.Logf
		h := &history{w: w, t: t, model: register, updates: seed%2 == 0}
		stop := false
		if !w.until(30*time.Second, w.settled) {
			t.Fatal("not settled at first", w.describe())
		}
		h.clients(&stop)
		for range 4 {
			w.nuisances(20)
			if !w.until(60*time.Second, w.settled) {
				t.Fatal("not settled after nuisances", w.describe())
			}
			w.run(time.Duration(w.rand.IntN(500)) * time.Millisecond)
			w.nuisance()
			w.trouble()
			w.nuisance()
			if !w.until(60*time.Second, w.settled) {
				t.Fatal("not settled ", w.describe())
			}
		}
		w.run(time.Second)
		stop = true
		w.until(2*patience, func() bool { return h.open == 0 })
		t.Logf("%d operations answered, %d unknown; %d faults, %d events", h.answered, h.unknown, w.faults, w.count)
		h.check()
	})
}

// Nodes join or leave, and at a random moment of the rebalancing one node fails.
func TestOneFailureDuringRebalancingLosesNothing(t *testing.T) {
	seeds.Run(t, 24, func(t *testing.T, seed uint64) {
		w := newWorld(seed, 4)
		w.log = t.Logf
		h := &history{w: w, t: t, model: register, updates: seed%2 == 0}
		stop := false
		settle := func() {
			if !w.until(60*time.Second, w.settled) {
				t.Fatal("not settled ", w.describe())
			}
		}
		settle()
		names := make([]string, 40)
		for i := range names {
			names[i] = fmt.Sprint(seed, "-", i)
		}
		h.clients(&stop, names...)
		w.run(time.Second)
		for i := range 1 + w.rand.IntN(2) {
			m := w.nodes[0]
			if m.leaving || w.rand.IntN(3) > 0 {
				m = w.add(fmt.Sprint("j", i))
			} else {
				m.leave()
			}
			for _, o := range w.nodes[:4] { // the copies take long enough for writes to come between
				o.link(m).cut = w.now.Add(time.Duration(w.rand.IntN(600)) * time.Millisecond)
			}
			w.run(time.Duration(w.rand.IntN(400)) * time.Millisecond)
		}
		if m := w.nodes[1+w.rand.IntN(len(w.nodes)-1)]; w.rand.IntN(3) > 0 {
			w.log("%s dies", m.id)
			m.kill()
		} else {
			w.trouble()
		}
		settle()
		w.run(time.Second)
		stop = true
		w.until(2*patience, func() bool { return h.open == 0 })
		h.check()
	})
}

// Nodes join and leave while links are slow, so that copies arrive after their slots have moved.
func TestRebalancingFailsNoRequest(t *testing.T) {
	seeds.Run(t, 12, func(t *testing.T, seed uint64) {
		w := quiet(t, seed, 2+int(seed%3))
		h := &history{w: w, t: t, model: register, updates: seed%2 == 0}
		stop := false
		names := make([]string, 200)
		for i := range names {
			names[i] = fmt.Sprint(seed, "-", i)
		}
		for range 8 {
			h.clients(&stop, names...)
		}
		for i := range 2 {
			from := w.rand.IntN(2)
			w.nodes[from].link(w.nodes[1-from]).slow = w.now.Add(time.Second)
			joined := w.add(fmt.Sprint("j", i))
			w.run(time.Duration(w.rand.IntN(400)) * time.Millisecond)
			if w.rand.IntN(3) == 0 {
				joined.leave()
			}
		}
		if !w.until(60*time.Second, w.settled) {
			t.Fatal("not settled ", w.describe())
		}
		stop = true
		w.until(2*patience, func() bool { return h.open == 0 })
		if h.unknown > 0 {
			t.Errorf("%d of %d requests failed", h.unknown, len(h.operations))
		}
		h.check()
	})
}

// TestNobodyIsLeftWithoutAnAnswer lets many things happen at once. Values may be lost
// then, but none that is gone comes back. Answers may not be lost, and afterwards
// everything works.
func TestNobodyIsLeftWithoutAnAnswer(t *testing.T) {
	seeds.Run(t, 12, func(t *testing.T, seed uint64) {
		w := newWorld(seed, 4)
		w.log = t.Logf
		h := &history{w: w, t: t, model: forgetful, updates: seed%2 == 0}
		stop := false
		h.clients(&stop)
		for range 10 {
			w.nuisances(w.rand.IntN(20))
			w.trouble()
		}
		if !w.until(60*time.Second, w.settled) {
			t.Fatal("not settled ", w.describe())
		}
		stop = true
		if !w.until(2*patience, func() bool { return h.open == 0 }) {
			t.Fatalf("%d questions are open: %s", h.open, w.describe())
		}
		t.Logf("%d operations answered, %d unknown; %d faults, %d events", h.answered, h.unknown, w.faults, w.count)
		h.check()
		h.operations, h.model = nil, register
		over := false
		for i, m := range w.nodes {
			if m.up {
				c := &client{history: h, id: i, at: m, session: m.tag.NewID(), keys: []string{fmt.Sprint("new", seed)}, stop: &over}
				w.after(0, c.act)
			}
		}
		unknown := h.unknown
		w.run(time.Second)
		over = true
		w.until(patience, func() bool { return h.open == 0 })
		if h.unknown != unknown {
			t.Errorf("%d operations failed when all was well again: %s", h.unknown-unknown, w.describe())
		}
		h.check()
	})
}

// alive are the nodes that have not ended.
func (w *world) alive() (list []*member) {
	for _, m := range w.nodes {
		if m.up && m.table != nil {
			list = append(list, m)
		}
	}
	return list
}

// trouble does something to a node or a link.
func (w *world) trouble() {
	alive := w.alive()
	if len(alive) == 0 {
		return
	}
	w.faults++
	staying := len(slices.DeleteFunc(slices.Clone(alive), func(m *member) bool { return m.leaving }))
	m, o := alive[w.rand.IntN(len(alive))], alive[w.rand.IntN(len(alive))]
	d := time.Duration(w.rand.IntN(8000)) * time.Millisecond
	switch what := w.rand.IntN(10); {
	case what == 0 && staying > 2:
		w.log("%s dies", m.id)
		m.kill()
		w.after(30*time.Second, func() { w.leader.giveUp(m) })
	case what <= 1:
		w.log("the daemon of %s crashes", m.id)
		m.crash()
		w.after(time.Duration(100+w.rand.IntN(1000))*time.Millisecond, m.start)
	case what <= 5:
		m.pause(500*time.Millisecond + time.Duration(w.rand.IntN(19_500))*time.Millisecond)
	case what == 6:
		w.log("%s and %s do not hear each other for %v", m.id, o.id, d/2)
		m.link(o).cut, o.link(m).cut = w.now.Add(d/2), w.now.Add(d/2)
	case what == 7:
		w.log("%s and the leader do not hear each other for %v", m.id, d)
		m.mute = w.now.Add(d)
	case what == 8 && staying > 2:
		w.log("%s leaves", m.id)
		m.leave()
	default:
		id := fmt.Sprintf("n%d", len(w.nodes))
		w.log("%s joins", id)
		w.add(id)
	}
}

// nuisances are one after the other.
func (w *world) nuisances(count int) {
	for range count {
		w.nuisance()
		w.run(time.Duration(w.rand.IntN(300)) * time.Millisecond)
	}
}

// nuisance is what costs a cluster nothing but time: a node stands still for a moment, a
// link is slow or silent.
func (w *world) nuisance() {
	alive := w.alive()
	if len(alive) == 0 {
		return
	}
	w.faults++
	m, o := alive[w.rand.IntN(len(alive))], alive[w.rand.IntN(len(alive))]
	w.disturbLeaderOrClock(m)
	switch w.rand.IntN(3) {
	case 0:
		m.pause(time.Duration(w.rand.IntN(1000)) * time.Millisecond)
	case 1:
		d := time.Duration(w.rand.IntN(1000)) * time.Millisecond
		w.log("from %s to %s nothing arrives for %v", m.id, o.id, d)
		m.link(o).cut = maxTime(m.link(o).cut, w.now.Add(d))
	default:
		d := time.Duration(w.rand.IntN(5000)) * time.Millisecond
		w.log("from %s to %s everything takes long for %v", m.id, o.id, d)
		m.link(o).slow = w.now.Add(d)
	}
}

// disturbLeaderOrClock sometimes replaces the leader, or steps a node's wall clock by hours.
func (w *world) disturbLeaderOrClock(m *member) {
	switch w.rand.IntN(12) {
	case 0:
		w.log("another master leads")
		w.leader.takeOver()
	case 1:
		m.wallStep = time.Duration(w.rand.IntN(13)-6) * time.Hour
		w.log("the wall clock of %s is off by %v", m.id, m.wallStep)
	}
}

// pause has a node stand still: what is sent to it waits, and so may what it has sent.
func (m *member) pause(d time.Duration) {
	m.w.log("%s stands still for %v", m.id, d)
	m.paused = maxTime(m.paused, m.w.now.Add(d))
	for _, o := range m.w.nodes {
		if l := m.links[o]; l != nil && m.w.rand.IntN(2) == 0 {
			l.cut = maxTime(l.cut, m.paused)
		}
	}
}
