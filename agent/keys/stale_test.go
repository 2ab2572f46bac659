package keys_test

import (
	"testing"
	"time"

	"yr/agent/keys"
	"yr/pkg/wire"
	"yr/pkg/yr"
)

// Who might answer with what is not true any more, and must not.

// TestAHomeWithoutTheLeaderFallsSilent has a home that its clients reach and the leader does
// not, while the next home is written to.
func TestAHomeWithoutTheLeaderFallsSilent(t *testing.T) {
	w := quiet(t, 1, 3)
	home := w.homeOf("k")
	first := w.write(home, "k", "old", yr.Causal)
	w.until(time.Second, func() bool { return !first.IsZero() })
	home.mute = w.now.Add(time.Minute)
	for _, m := range w.others("k") {
		home.link(m).cut, m.link(home).cut = w.now.Add(time.Minute), w.now.Add(time.Minute)
	}
	if !w.until(10*time.Second, func() bool { return w.homeOf("k") != home }) {
		t.Fatal("its slots were given to nobody", w.describe())
	}
	w.run(100 * time.Millisecond)
	next := w.write(w.homeOf("k"), "k", "new", yr.Causal)
	w.until(3*time.Second, func() bool { return !next.IsZero() })
	want(t, "the next home answers", next.IsZero(), false)
	if got := w.read(home, "k"); got == "old" {
		t.Errorf("the former home answers %q", got)
	}
}

// TestACopyIsKnownOnlyWithAllBeforeIt has a replica that misses a copy and gets the next.
func TestACopyIsKnownOnlyWithAllBeforeIt(t *testing.T) {
	w := quiet(t, 1, 3)
	home := w.homeOf("k")
	first := w.write(home, "k", "old", yr.Causal)
	w.until(time.Second, func() bool { return !first.IsZero() })
	for _, m := range w.others("k") {
		home.link(m).lose = wire.KeyCopy
	}
	missed := w.write(home, "k", "new", yr.Causal)
	w.run(100 * time.Millisecond)
	next := w.write(home, "k", "newer", yr.Causal)
	w.run(time.Second)
	if !missed.IsZero() || !next.IsZero() {
		t.Errorf("answered: the write that the replica missed %v, the one after it %v", !missed.IsZero(), !next.IsZero())
	}
	w.until(5*time.Second, func() bool { return !missed.IsZero() && !next.IsZero() })
	want(t, "one of them is never answered", missed.IsZero() || next.IsZero(), false)
	if !w.until(time.Minute, w.settled) {
		t.Fatal("not settled", w.describe())
	}
	home.kill()
	if !w.until(time.Minute, w.settled) {
		t.Fatal("not settled", w.describe())
	}
	want(t, "value at the next home", w.read(w.homeOf("k"), "k"), "newer")
}

// TestWhatWasAskedInAFormerLifeIsNotDone has a home that stands still with a write on its
// way to it, which the writer then asks the next home for.
func TestWhatWasAskedInAFormerLifeIsNotDone(t *testing.T) {
	w := quiet(t, 1, 3)
	home, writer := w.homeOf("k"), w.others("k")[0]
	home.paused = w.now.Add(8 * time.Second)
	first := w.write(writer, "k", "first", yr.Causal)
	w.until(7*time.Second, func() bool { return !first.IsZero() })
	want(t, "the next home does not answer", first.IsZero(), false)
	last := w.write(writer, "k", "last", yr.Causal)
	w.until(time.Second, func() bool { return !last.IsZero() })
	w.run(2 * time.Second)
	if !w.until(time.Minute, func() bool { return w.settled() && w.homeOf("k") == home }) {
		t.Fatal("it does not become home again", w.describe())
	}
	w.run(time.Second)
	for _, m := range w.nodes {
		want(t, "value at "+string(m.id), w.read(m, "k"), "last")
	}
}

// TestALeaseDoesNotHideANodesOwnWrites has a node that is lent a key with the answer to a
// question that it asked before it wrote.
func TestALeaseDoesNotHideANodesOwnWrites(t *testing.T) {
	w := quiet(t, 1, 3)
	home, m := w.homeOf("k"), w.others("k")[0]
	first := w.write(home, "k", "old", yr.PRAM)
	w.until(time.Second, func() bool { return !first.IsZero() })
	w.read(m, "k") // the next time it is worth a lease
	var seen []string
	read := func() {
		m.Get(&keys.Get{Keys: list("k")}, func(f []keys.Found) { seen = append(seen, string(f[0].Value)) })
	}
	m.act(m.life, func() {
		read()
		m.link(home).cut = w.now.Add(50 * time.Millisecond) // the write is on its way for a while
		m.Set(&keys.Set{Writes: []keys.Write{{Key: []byte("k"), Binding: keys.Binding{Value: []byte("new")}}}}, func([]keys.Outcome, error) {})
	})
	w.until(time.Second, func() bool { return len(seen) == 1 })
	m.act(m.life, read)
	w.until(time.Second, func() bool { return len(seen) == 2 })
	want(t, "read before the write", seen[0], "old")
	want(t, "read after it", seen[1], "new")
}

// TestAReadBeforeTheNextHomeKnows has a home stand still before its replica knows that a key
// is deleted. Whoever has read there that it is not must not find it at the next home.
func TestAReadBeforeTheNextHomeKnows(t *testing.T) {
	w := quiet(t, 1, 3)
	home := w.homeOf("k")
	first := w.write(home, "k", "old", yr.Causal)
	w.until(time.Second, func() bool { return !first.IsZero() })
	for _, m := range w.others("k") {
		home.link(m).cut = w.now.Add(time.Minute)
	}
	var told yr.Code
	home.act(home.life, func() {
		home.Names(&keys.Names{What: keys.Delete, Keys: list("k")}, func([]keys.Outcome, error) {})
		home.Get(&keys.Get{Keys: list("k")}, func(f []keys.Found) { told = f[0].Code })
	})
	home.paused = w.now.Add(10 * time.Second)
	w.run(9 * time.Second)
	want(t, "it has another home", w.homeOf("k") != home, true)
	for _, m := range w.others("k") {
		home.link(m).cut = w.now
	}
	if !w.until(time.Minute, func() bool { return told != yr.OK && w.settled() }) {
		t.Fatal("the reader is not answered", w.describe())
	}
	for _, m := range w.nodes {
		if got := w.read(m, "k"); told == yr.ObjectNotFound && got != "" {
			t.Errorf("%s reads %q after somebody was told that it is not there", m.id, got)
		}
	}
}

// TestWhatMayHaveHappenedIsNotDoneAgain has a write whose answer is lost together with both
// nodes that know of it. It is not done anew: somebody may have changed the key since.
func TestWhatMayHaveHappenedIsNotDoneAgain(t *testing.T) {
	w := quiet(t, 1, 3)
	home, m := w.homeOf("k"), w.leader.slots
	replica := m.At(m.Replica[yr.SlotOf("", []byte("k"))]).ID
	others := w.others("k")
	writer, next := others[0], others[1]
	if writer.id == replica {
		writer, next = next, writer
	}
	home.link(writer).cut = w.now.Add(time.Minute)
	var told []keys.Outcome
	writer.act(writer.life, func() {
		writer.Set(&keys.Set{Writes: []keys.Write{{Key: []byte("k"), Binding: keys.Binding{Value: []byte("v")}}}}, func(o []keys.Outcome, _ error) { told = o })
	})
	w.run(100 * time.Millisecond)
	want(t, "it has happened", w.read(home, "k"), "v")
	home.kill()
	next.kill()
	w.run(12 * time.Second)
	w.leader.giveUp(home)
	w.leader.giveUp(next)
	if !w.until(time.Minute, func() bool { return len(told) > 0 && w.settled() }) {
		t.Fatal("the writer is not told", w.describe())
	}
	want(t, "the writer is told", told[0].Code, yr.Communication)
	want(t, "value", w.read(writer, "k"), "")
}

// A new home takes a slot over although it cannot reach the former one, accepts a write, and dies.
func TestAFormerHomeThatMissedWritesIsNotPromoted(t *testing.T) {
	w := quiet(t, 1, 3)
	former, slot := w.homeOf("k"), yr.SlotOf("", []byte("k"))
	first := w.write(former, "k", "old", yr.Causal)
	w.until(time.Second, func() bool { return !first.IsZero() })
	w.leader.drain(former)
	for w.leader.slots.Sync[slot] != yr.SlotHandingOver {
		w.run(10 * time.Microsecond)
	}
	home := w.homeOf("k")
	home.link(former).cut, former.link(home).cut = w.now.Add(time.Hour), w.now.Add(time.Hour)
	w.run(6 * time.Second)
	last := w.write(home, "k", "new", yr.Causal)
	want(t, "the write is answered", w.until(3*time.Second, func() bool { return !last.IsZero() }), true)
	home.kill()
	w.run(10 * time.Second)
	want(t, "value at the next home", w.read(w.homeOf("k"), "k"), "new")
}
