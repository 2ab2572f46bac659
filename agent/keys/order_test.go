package keys_test

import (
	"fmt"
	"testing"
	"time"

	"yr/agent/keys"
	"yr/pkg/yr"
	"yr/test/harness/seeds"
)

// The order of the requests that one node sends without waiting for their responses.

// handOver makes the replica of a key's slot its home, unless the slot is moving. The planner's next maps move it back.
func (l *leader) handOver(key string) {
	next, slot := *l.slots, yr.SlotOf("", []byte(key))
	if next.Sync[slot] != yr.SlotInSync {
		return
	}
	next.Version++
	next.Home[slot], next.Replica[slot] = next.Replica[slot], next.Home[slot]
	next.Sync[slot], next.Since[slot] = yr.SlotHandingOver, next.Version
	l.slots = &next
	for _, m := range l.w.nodes {
		m.fetchMap()
	}
}

// moveAwayAndBack moves the slot of "k" away from its home and back again. A third node sends the first request while
// the slot is away, and the second one after its return. It receives no response before both have reached the home.
func moveAwayAndBack(t *testing.T, senderSeesReturn bool, first, second func(sender *member)) *world {
	t.Helper()
	w := quiet(t, 1, 3)
	home, slot := w.homeOf("k"), yr.SlotOf("", []byte("k"))
	sender := w.others("k")[0]
	if m := w.leader.slots; sender.id == m.At(m.Replica[slot]).ID {
		sender = w.others("k")[1]
	}
	sender.mute = w.now.Add(time.Second)
	home.link(sender).cut = w.now.Add(1400 * time.Millisecond)
	w.leader.thinking = true // the planner waits
	w.leader.handOver("k")
	w.run(50 * time.Millisecond)
	sender.act(sender.life, func() { first(sender) })
	w.run(50 * time.Millisecond)
	w.leader.thinking = false
	w.leader.think()
	w.run(500 * time.Millisecond)
	want(t, "the slot has returned", w.homeOf("k") == home, true)
	if senderSeesReturn {
		w.run(sender.mute.Sub(w.now) + 50*time.Millisecond)
	}
	want(t, "the sender has the newest map", sender.follower.Map().Version == w.leader.slots.Version, senderSeesReturn)
	sender.act(sender.life, func() { second(sender) })
	if !w.until(time.Minute, w.settled) {
		t.Fatal("not settled", w.describe())
	}
	w.run(time.Second)
	return w
}

func TestWritesKeepTheirOrderWhenASlotLeavesItsHomeAndReturns(t *testing.T) {
	write := func(value string) func(*member) {
		return func(sender *member) { sender.w.write(sender, "k", value, yr.Causal) }
	}
	for _, senderSeesReturn := range []bool{false, true} {
		t.Run(fmt.Sprint("senderSeesReturn=", senderSeesReturn), func(t *testing.T) {
			w := moveAwayAndBack(t, senderSeesReturn, write("first"), write("second"))
			want(t, "value", w.read(w.homeOf("k"), "k"), "second")
		})
	}
}

func TestAnEndedSessionKeepsNoLatchWhenASlotLeavesItsHomeAndReturns(t *testing.T) {
	latch := func(m *member, session yr.ID, done func(error)) {
		m.Latch(&keys.Latch{Session: session, Key: []byte("k"), Exclusive: true, Deadline: m.Now().Add(5 * time.Second)}, done)
	}
	var session yr.ID
	w := moveAwayAndBack(t, true,
		func(sender *member) { session = sender.tag.NewID(); latch(sender, session, func(error) {}) },
		func(sender *member) { sender.SessionEnded(session) })
	home, granted := w.homeOf("k"), false
	home.act(home.life, func() { latch(home, home.tag.NewID(), func(err error) { granted = err == nil }) })
	w.run(time.Second)
	want(t, "another session gets the latch", granted, true)
}

// A writer does not wait for responses while slots move back and forth, links are slow, and daemons restart.
func TestNoValueReplacesALaterOneOfItsWriter(t *testing.T) {
	seeds.Run(t, 6, func(t *testing.T, seed uint64) {
		w := quiet(t, seed, 3)
		writer, written, stop := w.nodes[0], 0, false
		names := []string{fmt.Sprint(seed, "a"), fmt.Sprint(seed, "b"), fmt.Sprint(seed, "c")}
		newest := map[string]string{} // by key: the latest value that was read
		var step func()
		step = func() {
			written++
			key := names[written%len(names)]
			w.write(writer, key, fmt.Sprintf("%06d", written), yr.Causal)
			reader, least := w.homeOf(key), newest[key]
			reader.act(reader.life, func() {
				reader.Get(&keys.Get{Keys: list(key)}, func(f []keys.Found) {
					value := string(f[0].Value)
					if f[0].Code == yr.OK && value < least {
						t.Errorf("%s has the value %s after %s", key, value, least)
					}
					newest[key] = max(newest[key], value)
				})
			})
			if !stop {
				w.after(time.Duration(w.rand.IntN(4000))*time.Microsecond, step)
			}
		}
		step()
		for range 10 {
			other := w.nodes[1+w.rand.IntN(2)]
			if w.rand.IntN(5) == 0 {
				other.crash()
				other.start()
			}
			writer.mute = w.now.Add(time.Duration(w.rand.IntN(200)) * time.Millisecond)
			other.link(writer).cut = w.now.Add(time.Duration(w.rand.IntN(300)) * time.Millisecond)
			for _, key := range names {
				w.leader.handOver(key)
			}
			w.leader.think()
			if !w.until(time.Minute, w.settled) {
				t.Fatal("not settled", w.describe())
			}
		}
		stop = true
		w.run(time.Second)
	})
}
