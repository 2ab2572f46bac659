package keys_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"yr/agent/keys"
	"yr/pkg/yr"
	"yr/test/harness/seeds"
)

// What is promised about keys beyond one copy of each: consistencies, latches, objects.

// quiet is a cluster in which nothing has happened yet.
func quiet(t *testing.T, seed uint64, size int) *world {
	w := newWorld(seed, size)
	w.log = t.Logf
	if !w.until(30*time.Second, w.settled) {
		t.Fatal("not settled at first", w.describe())
	}
	return w
}

// homeOf is the node that decides about a key.
func (w *world) homeOf(key string) *member {
	m := w.leader.slots
	id := m.At(m.Home[yr.SlotOf("", []byte(key))]).ID
	return w.nodes[slices.IndexFunc(w.nodes, func(m *member) bool { return m.id == id })]
}

// others are the nodes that are not home of a key.
func (w *world) others(key string) []*member {
	home := w.homeOf(key)
	return slices.DeleteFunc(slices.Clone(w.nodes), func(m *member) bool { return m == home || !m.up })
}

// write binds a key at a node and tells when it is answered.
func (w *world) write(m *member, key, value string, c yr.Consistency) *time.Time {
	answered := new(time.Time)
	m.act(m.life, func() {
		m.Set(&keys.Set{Consistency: c, Writes: []keys.Write{{Key: []byte(key), Binding: keys.Binding{Value: []byte(value)}}}},
			func([]keys.Outcome, error) { *answered = w.now })
	})
	return answered
}

// read reads a key at a node. The answer has to come soon.
func (w *world) read(m *member, key string) (value string) {
	over := false
	m.act(m.life, func() {
		m.Get(&keys.Get{Keys: list(key)}, func(f []keys.Found) { value, over = string(f[0].Value), true })
	})
	w.until(time.Second, func() bool { return over })
	return value
}

// TestWhatAWriteWaitsFor has a reader that keeps a copy of a key, and cannot be told of a
// write. A CAUSAL write waits until the copy has run out; a PRAM write does not.
func TestWhatAWriteWaitsFor(t *testing.T) {
	for _, c := range []struct {
		consistency yr.Consistency
		least, most time.Duration
		seen        string // by the reader, when the write is answered
	}{
		{yr.PRAM, 0, 100 * time.Millisecond, "old"},
		{yr.Causal, 300 * time.Millisecond, 600 * time.Millisecond, "new"},
	} {
		w := quiet(t, 1, 3)
		home, reader := w.homeOf("k"), w.others("k")[0]
		first := w.write(home, "k", "old", c.consistency)
		w.until(time.Second, func() bool { return !first.IsZero() })
		w.read(reader, "k")
		w.read(reader, "k") // twice: it is worth a copy
		home.link(reader).cut = w.now.Add(700 * time.Millisecond)
		began := w.now
		answered := w.write(home, "k", "new", c.consistency)
		w.until(5*time.Second, func() bool { return !answered.IsZero() })
		if took := answered.Sub(began); took < c.least || took > c.most {
			t.Errorf("consistency %d: answered after %v, want %v to %v", c.consistency, took, c.least, c.most)
		}
		want(t, fmt.Sprint("read with consistency ", c.consistency), w.read(reader, "k"), c.seen)
		w.run(time.Second)
		want(t, "read a second later", w.read(reader, "k"), "new")
	}
}

// TestNoAnswerTellsWhatOnlyTheHomeKnows has a home that cannot tell its replica of a write,
// and dies.
func TestNoAnswerTellsWhatOnlyTheHomeKnows(t *testing.T) {
	w := quiet(t, 1, 3)
	home := w.homeOf("k")
	first := w.write(home, "k", "old", yr.Causal)
	w.until(time.Second, func() bool { return !first.IsZero() })
	for _, m := range w.others("k") {
		home.link(m).cut = w.now.Add(time.Minute)
	}
	answered := w.write(home, "k", "new", yr.Causal)
	seen := w.read(home, "k") // for a second
	if !answered.IsZero() || seen != "" {
		t.Errorf("answered: write %v, read %q; the replica has not heard of it", !answered.IsZero(), seen)
	}
	home.kill()
	if !w.until(time.Minute, w.settled) {
		t.Fatal("not settled", w.describe())
	}
	want(t, "value at the next home", w.read(w.homeOf("k"), "k"), "old")
}

// TestAWriteThatIsAskedAgainHappensOnce has a writer that does not hear that its write has
// happened, and asks the next home when somebody else has written since.
func TestAWriteThatIsAskedAgainHappensOnce(t *testing.T) {
	w := quiet(t, 1, 3)
	home := w.homeOf("k")
	slot := yr.SlotOf("", []byte("k"))
	replica := w.leader.slots.At(w.leader.slots.Replica[slot]).ID
	writer := w.others("k")[0]
	if writer.id == replica {
		writer = w.others("k")[1]
	}
	home.link(writer).cut = w.now.Add(time.Minute)
	first := w.write(writer, "k", "first", yr.Causal)
	w.run(100 * time.Millisecond)
	want(t, "value at home", w.read(home, "k"), "first")
	home.kill()
	w.run(4 * time.Second)
	writer.paused, writer.mute = w.now.Add(3*time.Second), time.Time{}
	w.until(10*time.Second, func() bool { return w.homeOf("k") != home })
	w.run(100 * time.Millisecond)
	next := w.write(w.homeOf("k"), "k", "next", yr.Causal)
	w.until(time.Second, func() bool { return !next.IsZero() })
	if next.IsZero() || !first.IsZero() {
		t.Fatalf("the second write was answered: %v, the first: %v\n%s", !next.IsZero(), !first.IsZero(), w.describe())
	}
	w.until(10*time.Second, func() bool { return !first.IsZero() })
	want(t, "first write is answered", first.IsZero(), false)
	want(t, "value", w.read(w.homeOf("k"), "k"), "next")
}

// The home answers both requests, but the reader's link ends before the responses arrive.
func TestAReadThatIsAskedAgainIsAnsweredAgain(t *testing.T) {
	w := quiet(t, 1, 3)
	home, reader := w.homeOf("k"), w.others("k")[0]
	w.write(home, "k", "value", yr.Causal)
	w.run(100 * time.Millisecond)
	home.link(reader).cut = w.now.Add(time.Second)
	var sizes []uint64
	reader.act(reader.life, func() {
		reader.Stat("", []byte("k"), func(s *keys.Stat, _ error) { sizes = append(sizes, s.Size) })
		reader.Names(&keys.Names{What: keys.Exist, Keys: list("k")}, func(outcomes []keys.Outcome, _ error) {
			for _, o := range outcomes {
				sizes = append(sizes, o.Number)
			}
		})
	})
	w.run(100 * time.Millisecond)
	reader.act(reader.life, func() { reader.NodeLost(home.id, false) })
	w.run(10 * time.Second)
	want(t, "sizes", fmt.Sprint(sizes), "[5 5]")
}

// TestReadersSeeTheWritesOfAWriterInOrder holds for PRAM keys too, whatever happens.
func TestReadersSeeTheWritesOfAWriterInOrder(t *testing.T) {
	seeds.Run(t, 12, func(t *testing.T, seed uint64) {
		w := quiet(t, seed, 3)
		stop, reads := false, 0
		failed := map[string]bool{}  // the values whose writes have reported an error, and so need not be read
		stale := map[string]string{} // what the writer of a value has read instead
		var write func(m *member, life uint64, n int)
		write = func(m *member, life uint64, n int) {
			if stop || m.life != life {
				return
			}
			value := fmt.Sprintf("%06d", n)
			m.act(life, func() {
				set := &keys.Set{Writes: []keys.Write{{Key: []byte("k"), Binding: keys.Binding{Value: []byte(value)}}}}
				m.Set(set, func(_ []keys.Outcome, err error) { failed[value] = err != nil })
				m.Get(&keys.Get{Keys: list("k")}, func(f []keys.Found) { // asked behind it, without waiting
					if f[0].Code == yr.OK && string(f[0].Value) < value {
						stale[value] = string(f[0].Value)
					}
				})
			})
			w.after(time.Duration(w.rand.IntN(1000))*time.Microsecond, func() {
				m.act(life, func() {
					m.Get(&keys.Get{Keys: list("k")}, func(f []keys.Found) {
						if f[0].Code == yr.OK && string(f[0].Value) < value {
							stale[value] = string(f[0].Value) + " a moment later"
						}
					})
				})
			})
			w.after(time.Duration(w.rand.IntN(20))*time.Millisecond, func() { write(m, life, n+1) })
		}
		var read func(m *member, life uint64, last string)
		read = func(m *member, life uint64, last string) {
			if stop || m.life != life {
				return
			}
			m.act(life, func() {
				m.Get(&keys.Get{Keys: list("k")}, func(f []keys.Found) {
					if f[0].Code == yr.OK {
						if reads++; string(f[0].Value) < last {
							t.Errorf("a reader at %s sees %s after %s", m.id, f[0].Value, last)
						}
						last = string(f[0].Value)
					}
					w.after(time.Duration(w.rand.IntN(5))*time.Millisecond, func() { read(m, life, last) })
				})
			})
		}
		for i, m := range w.nodes {
			if i == 0 {
				write(m, m.life, 0)
			}
			read(m, m.life, "")
		}
		for range 3 {
			w.run(time.Duration(w.rand.IntN(1000)) * time.Millisecond)
			w.trouble()
			if !w.until(60*time.Second, w.settled) {
				t.Fatal("not settled ", w.describe())
			}
		}
		stop = true
		t.Logf("%d reads", reads)
		for value, read := range stale {
			if !failed[value] {
				t.Errorf("the writer of %s reads %s", value, read)
			}
		}
	})
}

// TestALatchHasOneOwner also when the node that grants it dies.
func TestALatchHasOneOwner(t *testing.T) {
	seeds.Run(t, 12, func(t *testing.T, seed uint64) {
		w := quiet(t, seed, 3)
		stop, granted := false, 0
		type owner struct {
			m    *member
			life uint64
		}
		var has *owner
		var latch func(m *member, life uint64, s yr.ID)
		latch = func(m *member, life uint64, s yr.ID) {
			if stop {
				return
			}
			l := &keys.Latch{Session: s, ID: 1, Key: []byte("k"), Exclusive: true, Deadline: m.Now().Add(30 * time.Second)}
			m.act(life, func() {
				m.Latch(l, func(err error) {
					if err != nil {
						w.after(time.Millisecond, func() { latch(m, life, s) })
						return
					}
					if has != nil && has.m.life == has.life {
						t.Errorf("%s has the latch while %s has it", m.id, has.m.id)
					}
					granted++
					has = &owner{m, life}
					mine := has
					w.after(time.Duration(w.rand.IntN(10))*time.Millisecond, func() {
						m.act(life, func() {
							if has == mine {
								has = nil
							}
							m.Unlatch(l)
							w.after(time.Duration(w.rand.IntN(10))*time.Millisecond, func() { latch(m, life, s) })
						})
					})
				})
			})
		}
		for _, m := range w.nodes {
			for range 2 {
				latch(m, m.life, m.tag.NewID())
			}
		}
		w.run(time.Second)
		before := granted
		home := w.homeOf("k")
		home.kill() // its own sessions die with it
		if !w.until(60*time.Second, w.settled) {
			t.Fatal("not settled ", w.describe())
		}
		at := granted
		w.run(time.Second)
		stop = true
		if before < 50 || granted-at < 50 {
			t.Errorf("%d grants in the first second, %d in the one after the death of its home", before, granted-at)
		}
	})
}

// TestEveryObjectIsBoundOrDropped looks at all objects that were written, when all is quiet.
func TestEveryObjectIsBoundOrDropped(t *testing.T) {
	seeds.Run(t, 12, func(t *testing.T, seed uint64) {
		w := quiet(t, seed, 3)
		objects := map[yr.ID]*member{}
		open := 0
		for range 500 {
			m, key := w.nodes[w.rand.IntN(3)], fmt.Sprint("k", w.rand.IntN(5))
			m.act(m.life, func() {
				open++
				if w.rand.IntN(5) == 0 {
					m.Names(&keys.Names{What: keys.Delete, Keys: list(key)}, func([]keys.Outcome, error) { open-- })
					return
				}
				var prefix yr.Prefix
				copy(prefix[:], fmt.Sprintf("%s%06d", m.tag, len(objects)))
				id := prefix.ID(1)
				objects[id] = m
				s := &keys.Set{Consistency: yr.Causal, Writes: []keys.Write{{Key: []byte(key), Binding: keys.Binding{Object: id, Size: 9}}}}
				if w.rand.IntN(5) == 0 {
					s.Existence = yr.NewKey
				}
				m.Set(s, func([]keys.Outcome, error) { open-- })
			})
			w.run(time.Duration(w.rand.IntN(2000)) * time.Microsecond)
		}
		w.run(2 * time.Second)
		want(t, "without an answer", open, 0)
		bound := map[yr.ID]bool{}
		w.nodes[0].Get(&keys.Get{Keys: list("k0", "k1", "k2", "k3", "k4")}, func(found []keys.Found) {
			for _, f := range found {
				bound[f.Object] = true
			}
		})
		w.run(time.Second)
		for id, m := range objects {
			if m.dropped[id] == bound[id] {
				t.Errorf("object %s: dropped %v, bound %v", id, m.dropped[id], bound[id])
			}
		}
	})
}

// TestAListHasTheKeysOfAllNodes asks every node for the keys of a tenant, which have
// their homes everywhere.
func TestAListHasTheKeysOfAllNodes(t *testing.T) {
	for _, tenant := range []yr.Tenant{yr.DefaultTenant, "other", yr.DefaultTenant.Hidden()} {
		w := quiet(t, 1, 3)
		var written []string
		for i := range 60 {
			key := fmt.Sprintf("listed/%02d", i)
			m := w.nodes[i%3]
			m.act(m.life, func() {
				m.Set(&keys.Set{Tenant: tenant, Writes: []keys.Write{{Key: []byte(key), Binding: keys.Binding{Value: []byte("x")}}}},
					func(failed []keys.Outcome, err error) {
						if len(failed) == 0 && err == nil {
							written = append(written, key)
						}
					})
			})
		}
		if !w.until(10*time.Second, func() bool { return len(written) == 60 }) {
			t.Fatalf("%q: only %d keys were written", tenant, len(written))
		}
		slices.Sort(written)
		for _, m := range w.nodes {
			want(t, fmt.Sprintf("list of %q at %s", tenant, m.id), strings.Join(w.list(m, tenant, "listed/"), " "), strings.Join(written, " "))
		}
	}
}

// list asks a node for all keys with a prefix.
func (w *world) list(m *member, tenant yr.Tenant, prefix string) (names []string) {
	over := false
	var ask func(cursor uint64)
	ask = func(cursor uint64) {
		m.List(&keys.List{Tenant: tenant, Prefix: []byte(prefix), Cursor: cursor, Limit: 10}, func(l []keys.Listed, next uint64, err error) {
			for _, k := range l {
				names = append(names, string(k.Key))
			}
			if over = next == 0 || err != nil; !over {
				w.after(0, func() { m.act(m.life, func() { ask(next) }) })
			}
		})
	}
	m.act(m.life, func() { ask(0) })
	w.until(10*time.Second, func() bool { return over })
	slices.Sort(names)
	return names
}
