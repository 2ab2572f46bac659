package keys_test

import (
	"testing"
	"time"

	"yr/pkg/yr"
)

// Read leases that outlast a change of their key's home.

// leasedTo writes "old" to the key "k" in a new cluster, and gives the key's replica or the third node a lease on it.
func leasedTo(t *testing.T, replica bool, c yr.Consistency) (w *world, holder, other *member) {
	t.Helper()
	w = quiet(t, 1, 3)
	holder, other = w.others("k")[0], w.others("k")[1]
	if m := w.leader.slots; (holder.id == m.At(m.Replica[yr.SlotOf("", []byte("k"))]).ID) != replica {
		holder, other = other, holder
	}
	written := w.write(w.homeOf("k"), "k", "old", c)
	w.until(time.Second, func() bool { return !written.IsZero() })
	w.read(holder, "k")
	w.read(holder, "k") // the second read gets a lease
	return w, holder, other
}

// isolate keeps maps, and the frames of the key's home, from a node for a second.
func (w *world) isolate(m *member) {
	m.mute = w.now.Add(time.Second)
	w.homeOf("k").link(m).cut = m.mute
}

func TestALeaseIsNotValidAgainWhenItsSlotReturns(t *testing.T) {
	w, holder, _ := leasedTo(t, true, yr.PRAM)
	home := w.homeOf("k")
	w.leader.thinking = true // the planner waits
	w.leader.handOver("k")
	w.run(50 * time.Millisecond)
	w.write(holder, "k", "new", yr.PRAM)
	w.leader.thinking = false
	w.leader.think()
	w.run(100 * time.Millisecond)
	want(t, "the slot has returned", w.homeOf("k") == home, true)
	want(t, "value at its writer", w.read(holder, "k"), "new")
}

func TestASuspensionEndsAReadLease(t *testing.T) {
	w, holder, _ := leasedTo(t, false, yr.PRAM)
	w.homeOf("k").link(holder).cut = w.now.Add(100 * time.Millisecond)
	w.write(w.homeOf("k"), "k", "new", yr.PRAM)
	want(t, "value under the lease", w.read(holder, "k"), "old")
	holder.suspended = time.Hour
	want(t, "value after the suspension", w.read(holder, "k"), "new")
}

func TestASuspensionEndsTheLeaseOfAReplica(t *testing.T) {
	w := withDefaultTimeouts(t, 1, 3)
	home, replica := w.holdersOf("k")[0], w.holdersOf("k")[1]
	w.write(home, "k", "value", yr.PRAM)
	w.partition(w.nodes, time.Hour)
	w.run(30 * time.Second)
	want(t, "value without a leader", w.read(home, "k"), "value")
	replica.link(home).cut = w.now.Add(time.Minute)
	want(t, "value under the lease", w.read(home, "k"), "value")
	home.suspended = time.Hour
	want(t, "value after the suspension", w.read(home, "k"), "")
}

func TestANewHomeShowsNoCausalWriteWhileALeaseHidesIt(t *testing.T) {
	w, holder, next := leasedTo(t, false, yr.Causal)
	w.isolate(holder)
	w.write(w.homeOf("k"), "k", "new", yr.Causal)
	w.leader.thinking = true // the planner waits
	w.leader.handOver("k")
	w.run(50 * time.Millisecond)
	want(t, "value at the new home", w.read(next, "k"), "new")
	want(t, "the holder reads the old value afterwards", w.read(holder, "k") == "old", false)
}

func TestACausalWriteWaitsForTheLeasesOfARestartedHome(t *testing.T) {
	w, holder, next := leasedTo(t, false, yr.Causal)
	home := w.homeOf("k")
	holder.mute, holder.paused = w.now.Add(time.Second), w.now.Add(time.Second) // it does not notice the restart
	leaseEnd := w.now.Add(450 * time.Millisecond)
	home.crash()
	home.start()
	w.until(time.Second, func() bool { return w.homeOf("k") == next })
	w.leader.thinking = true // the planner waits
	w.run(50 * time.Millisecond)
	written := w.write(next, "k", "new", yr.Causal)
	want(t, "the write is answered", w.until(3*time.Second, func() bool { return !written.IsZero() }), true)
	want(t, "it is answered during the lease", written.Before(leaseEnd), false)
}
