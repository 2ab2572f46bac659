package keys_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/agent/keys"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/test/harness/seeds"
)

// withDefaultTimeouts returns a settled cluster in which no test waits long enough for a node to be declared dead.
func withDefaultTimeouts(t *testing.T, seed uint64, size int) *world {
	t.Helper()
	w := newWorld(seed, size)
	w.log, w.leader.table.Timeouts.Dead = t.Logf, yr.DefaultDeadTimeout
	require.True(t, w.until(time.Minute, w.settled))
	return w
}

// partition cuts some nodes off from the leader and from the other nodes.
func (w *world) partition(side []*member, d time.Duration) {
	end := w.now.Add(d)
	for _, m := range side {
		w.log("%s is cut off for %v", m.id, d)
		m.mute = maxTime(m.mute, end)
		for _, o := range w.nodes {
			if !slices.Contains(side, o) {
				m.link(o).cut, o.link(m).cut = maxTime(m.link(o).cut, end), maxTime(o.link(m).cut, end)
			}
		}
	}
}

// outage is a fault of several nodes that destroys no memory.
func (w *world) outage() {
	some := slices.DeleteFunc(w.alive(), func(*member) bool { return w.rand.IntN(2) == 0 })
	d := time.Duration(w.rand.IntN(12_000)) * time.Millisecond
	w.faults++
	w.disturbLeaderOrClock(w.nodes[w.rand.IntN(len(w.nodes))])
	kind := w.rand.IntN(5)
	if kind < 2 {
		w.partition(some, d)
		return
	}
	for _, m := range some {
		switch kind {
		case 2:
			m.pause(d)
		case 3:
			w.log("%s has no leader for %v", m.id, d)
			m.mute = maxTime(m.mute, w.now.Add(d))
		default:
			w.log("the daemon of %s crashes", m.id)
			m.crash()
			w.after(d/time.Duration(1+w.rand.IntN(10)), m.start)
		}
	}
}

func (w *world) holdersOf(key string) []*member {
	m := w.leader.slots
	replica := m.At(m.Replica[yr.SlotOf("", []byte(key))]).ID
	return []*member{w.homeOf(key), w.nodes[slices.IndexFunc(w.nodes, func(o *member) bool { return o.id == replica })]}
}

// codeOfRead returns the code of a read, and how long that took.
func (w *world) codeOfRead(m *member, key string) (code yr.Code, took time.Duration) {
	began, done := w.now, false
	m.act(m.life, func() {
		m.Get(&keys.Get{Keys: [][]byte{[]byte(key)}}, func(found []keys.Found) { code, took, done = found[0].Code, w.now.Sub(began), true })
	})
	w.until(time.Minute, func() bool { return done })
	return code, took
}

func TestOverlappingOutagesLoseNothing(t *testing.T) {
	seeds.Run(t, 20, func(t *testing.T, seed uint64) {
		w, stop := withDefaultTimeouts(t, seed, 2+int(seed%4)), false
		const oldKeys = 100
		for i := range oldKeys {
			w.write(w.nodes[0], fmt.Sprint("old", i), "value", yr.PRAM)
		}
		w.run(time.Second)
		h := &history{model: register, w: w, t: t}
		h.clients(&stop, "a", "b", "c", "d", "e", "f", "g", "h")
		for range 6 {
			w.outage()
			w.run(time.Duration(w.rand.IntN(8000)) * time.Millisecond)
		}
		require.True(t, w.until(time.Minute, w.settled), w.describe())
		w.run(time.Second)
		stop = true
		require.True(t, w.until(time.Minute, func() bool { return h.open == 0 }))
		h.check()
		for i := range oldKeys {
			require.Equal(t, "value", w.read(w.nodes[i%len(w.nodes)], fmt.Sprint("old", i)))
		}
	})
}

func TestKeysAreServedWithoutALeader(t *testing.T) {
	w, stop := withDefaultTimeouts(t, 1, 4), false
	h := &history{model: register, w: w, t: t}
	h.clients(&stop, "a", "b", "c", "d", "e", "f")
	w.partition(w.nodes, time.Hour)
	w.run(30 * time.Second)
	stop = true
	w.run(time.Second)
	require.Zero(t, h.unknown+h.open)
	h.check()

	w.write(w.nodes[0], "key", "value", yr.PRAM)
	w.run(yr.DefaultDeadTimeout - 35*time.Second)
	require.Equal(t, "value", w.read(w.nodes[1], "key"))
	w.run(4 * time.Second)
	code, _ := w.codeOfRead(w.nodes[0], "key")
	require.Equal(t, yr.DeadlineExceeded, code, "a leader may have begun the slot anew by now")
}

func TestOnlySlotsInUseCostMessagesWithoutALeader(t *testing.T) {
	w := withDefaultTimeouts(t, 1, 8)
	home := w.homeOf("key")
	w.write(home, "key", "value", yr.PRAM)
	w.run(10 * time.Second)
	w.partition(w.nodes, time.Hour)
	w.frames = 0
	w.run(30 * time.Second)
	require.Zero(t, w.frames)

	code, took := w.codeOfRead(home, "key")
	require.Equal(t, yr.OK, code)
	require.Less(t, took, 50*time.Millisecond)
	w.run(30 * time.Second)
	require.Equal(t, 2, w.frames, "one lease is requested and granted")

	w.read(home, "key")
	for range 50 {
		w.run(100 * time.Millisecond)
		code, took = w.codeOfRead(home, "key")
		require.Equal(t, yr.OK, code)
		require.Zero(t, took, "a lease in use is renewed before it expires")
	}
}

func TestAListingGetsItsLeasesWithoutALeader(t *testing.T) {
	w := withDefaultTimeouts(t, 1, 4)
	names := []string{"a", "b", "c", "d"}
	for _, name := range names {
		w.write(w.nodes[0], name, "value", yr.PRAM)
	}
	w.partition(w.nodes, time.Hour)
	w.run(30 * time.Second)
	require.Equal(t, names, w.list(w.nodes[1], "", ""))
}

func TestARollbackThatOutlastsALeaseEndsWithoutALeader(t *testing.T) {
	w := newWorld(1, 0)
	w.shelf, w.leader.table.Timeouts.Dead = newShelf(), yr.DefaultDeadTimeout
	writer := w.add("n0")
	w.add("n1")
	require.True(t, w.until(time.Minute, w.settled))
	w.partition(w.nodes, time.Hour)
	w.run(10 * time.Second)

	w.shelf.full, w.shelf.slowLoad = true, 1500*time.Millisecond
	var failure error
	set := &keys.Set{Mode: yr.WriteThrough, Writes: []keys.Write{{Key: []byte("key")}}}
	writer.act(writer.life, func() { writer.Set(set, func(_ []keys.Outcome, err error) { failure = err }) })
	w.run(6 * time.Second)
	require.Equal(t, yr.DiskFull, yr.CodeOf(failure))
	code, _ := w.codeOfRead(writer, "key")
	require.Equal(t, yr.ObjectNotFound, code)
}

func TestAReplicaThatFindsTheLeaderKeepsItsPromise(t *testing.T) {
	for phase := range 10 { // of the heartbeats
		checkPromiseAfter(t, 10*time.Second+time.Duration(phase)*100*time.Millisecond)
	}
}

func checkPromiseAfter(t *testing.T, outage time.Duration) {
	t.Helper()
	w := withDefaultTimeouts(t, 1, 3)
	holders := w.holdersOf("key")
	home, replica := holders[0], holders[1]
	w.write(home, "key", "old", yr.PRAM)
	home.mute, replica.mute = w.now.Add(time.Minute), w.now.Add(outage)
	require.True(t, w.until(time.Minute, func() bool {
		if replica.mute.Sub(w.now).Abs() < 100*time.Millisecond { // the home gets a lease just before the outage ends
			home.Get(&keys.Get{Keys: list("key")}, func([]keys.Found) {})
		}
		return replica.follower.Map().Member(home.id).Unreachable() && replica.Authority().After(replica.Now())
	}))
	written := w.write(replica, "key", "new", yr.PRAM)
	require.True(t, w.until(2*time.Second, func() bool { return !written.IsZero() }))
	code, _ := w.codeOfRead(home, "key")
	require.Equal(t, yr.DeadlineExceeded, code, "the former home has only the old value")
}

func TestAnOfflineSlotFailsQuicklyAndReturnsWithEitherHolder(t *testing.T) {
	for first := range 2 {
		w := withDefaultTimeouts(t, 1, 3)
		holders := w.holdersOf("key")
		third := slices.DeleteFunc(w.alive(), func(m *member) bool { return slices.Contains(holders, m) })[0]
		w.write(third, "key", "value", yr.PRAM)
		w.run(time.Second)
		holders[first].pause(20 * time.Second)
		holders[1-first].pause(time.Minute)
		w.run(8 * time.Second)
		code, took := w.codeOfRead(third, "key")
		require.Equal(t, yr.Unavailable, code)
		require.Zero(t, took)
		require.ErrorContains(t, keys.Explain("get", nil, code), "yr give-up")
		w.run(13 * time.Second)
		require.Equal(t, "value", w.read(third, "key"))
	}
}

func TestAWriteThatWasGivenUpDoesNotReplaceTheOnlyCopyOfItsKey(t *testing.T) {
	for cutAfter := time.Second; cutAfter <= 6*time.Second; cutAfter += time.Second {
		w := withDefaultTimeouts(t, 1, 3)
		holders := w.holdersOf("key")
		home, writer := holders[0], holders[1]
		w.write(writer, "key", "value", yr.PRAM)
		w.run(time.Second)
		home.pause(time.Hour)
		var outcome error
		large := keys.Write{Key: []byte("key"), Binding: keys.Binding{Object: writer.tag.NewID(), Size: 5000}}
		writer.Set(&keys.Set{Writes: []keys.Write{large}}, func(_ []keys.Outcome, err error) { outcome = err })
		w.run(cutAfter)
		w.partition([]*member{writer}, 40*time.Second)
		w.run(time.Minute)

		var found keys.Found
		writer.Get(&keys.Get{Keys: list("key")}, func(f []keys.Found) { found = f[0] })
		w.run(time.Second)
		require.NotZero(t, found.Version, "no home has made this record; the cut came after %v", cutAfter)
		if found.Object.IsZero() {
			require.Error(t, outcome)
			require.Equal(t, "value", w.read(writer, "key"))
		}
	}
}

func TestARestartedDaemonKeepsItsSlotsAndTheirReferences(t *testing.T) {
	w := withDefaultTimeouts(t, 1, 3)
	home, other, homes := w.homeOf("key"), w.others("key")[0], w.leader.slots.Home
	ask := func(what keys.What) (outcomes []keys.Outcome) {
		request := &keys.Names{What: what, Session: other.tag.NewID(), Keys: [][]byte{[]byte("key")}}
		other.Names(request, func(o []keys.Outcome, _ error) { outcomes = o })
		w.run(time.Second)
		return outcomes
	}
	w.write(other, "key", "value", yr.PRAM)
	ask(keys.Refer)
	home.crash()
	w.after(time.Second, home.start)
	require.False(t, w.until(5*time.Second, func() bool { return w.leader.slots.Home != homes }))
	require.True(t, w.settled())
	require.Equal(t, "value", w.read(other, "key"))
	require.Equal(t, []keys.Outcome{{Number: 1}}, ask(keys.References))
}

func TestAHomeThatIsCutOffEndsItsOwnRequestsInTime(t *testing.T) {
	w := withDefaultTimeouts(t, 1, 3)
	home := w.homeOf("key")
	w.partition([]*member{home}, 30*time.Second)
	var writes []yr.Code
	home.Set(&keys.Set{Writes: []keys.Write{{Key: []byte("key")}}}, func(_ []keys.Outcome, err error) {
		writes = append(writes, yr.CodeOf(err))
	})
	code, took := w.codeOfRead(home, "key") // it waits for the write's copy too
	require.Equal(t, yr.Communication, code)
	require.InDelta(t, keys.Patience, took, float64(10*time.Millisecond))
	require.Equal(t, []yr.Code{yr.Communication}, writes)
	w.run(time.Minute)
	require.Len(t, writes, 1)
}

func TestARepeatedWriteIsNotAppliedAgainAfterARestartAndAHandover(t *testing.T) {
	w := withDefaultTimeouts(t, 1, 4)
	holders := w.holdersOf("key")
	others := slices.DeleteFunc(w.alive(), func(m *member) bool { return slices.Contains(holders, m) })
	writer, next := others[0], others[1]
	holders[0].link(writer).lose = wire.KeyHomeAnswer
	w.write(writer, "key", "old", yr.PRAM)
	writer.pause(9 * time.Second)
	w.run(100 * time.Millisecond)
	require.Equal(t, "old", w.read(next, "key"))
	w.write(next, "key", "new", yr.PRAM)
	w.run(100 * time.Millisecond)
	for _, m := range holders { // both forget the first write's effect, and give their slots up
		m.crash()
		w.leader.drain(m)
		w.after(100*time.Millisecond, m.start)
	}
	require.True(t, w.until(8*time.Second, func() bool { return w.homeOf("key") == next }))
	w.run(15 * time.Second)
	require.Equal(t, "new", w.read(next, "key"))
}

func TestNXDoesNotReportAWriteThatTheReplicaNeverGot(t *testing.T) {
	w := withDefaultTimeouts(t, 1, 3)
	home := w.homeOf("key")
	w.partition([]*member{home}, 8*time.Second)
	w.write(home, "key", "unacknowledged", yr.PRAM)
	var outcomes []keys.Outcome
	nx := &keys.Set{Existence: yr.NewKey, Writes: []keys.Write{{Key: []byte("key")}}}
	home.Set(nx, func(o []keys.Outcome, _ error) { outcomes = o })
	w.run(15 * time.Second)
	require.Empty(t, w.read(home, "key"))
	require.Equal(t, []keys.Outcome{{Code: yr.Communication}}, outcomes)
}
