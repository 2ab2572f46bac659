package server_test

// The slot map on its way: who decides about which slot, and that never two do.

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/master"
	"yr/master/client"
	"yr/master/masterpb"
	"yr/pkg/clustertime"
	"yr/pkg/yr"
)

// home is a node that keeps keys and behaves as the slot map asks of it, though it
// has none.
type home struct {
	*node
	stop context.CancelFunc
	done chan struct{}

	mu    sync.Mutex
	since [yr.Slots]uint64    // the last change of each slot that it knows of
	at    [yr.Slots]time.Time // and when it learned of that
}

// home makes a node that is home of slots; it lives until it is killed.
func (w *world) home(id yr.Node) *home {
	w.t.Helper()
	h, err := w.tryHome(id)
	require.NoError(w.t, err)
	return h
}

// tryHome is home for a time when there may be no leader.
func (w *world) tryHome(id yr.Node, change ...func(*client.Options)) (*home, error) {
	h := &home{done: make(chan struct{})}
	h.node = w.node(id, append(change, func(o *client.Options) { o.OnSlots = h.learn })...)
	if err := h.Open(w.t.Context()); err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	h.stop = stop
	go func() {
		defer close(h.done)
		for ctx.Err() == nil {
			h.work()
			time.Sleep(20 * time.Millisecond)
		}
	}()
	return h, nil
}

// kill ends the node without a word.
func (h *home) kill(t *testing.T) {
	h.stop()
	<-h.done
	require.NoError(t, h.Close(context.Background()))
}

func (h *home) learn(m *yr.SlotMap) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for slot, since := range m.Since {
		if since != h.since[slot] {
			h.since[slot], h.at[slot] = since, time.Now()
		}
	}
}

// mine: the slot is at home here by the map that this node has.
func (h *home) mine(m *yr.SlotMap, slot int) bool {
	n := m.At(m.Home[slot])
	return n != nil && n.ID == h.id && n.Incarnation == h.Incarnation()
}

// decides reports whether this node would answer a question about a slot. others are
// those that it can ask whether they have stopped.
func (h *home) decides(slot int, others map[yr.Node]*home) bool {
	m := h.Slots()
	if m == nil || !time.Now().Before(h.Authority()) || !h.mine(m, slot) {
		return false
	}
	if m.Sync[slot] != yr.SlotHandingOver {
		return true
	}
	h.mu.Lock()
	learned := h.at[slot]
	h.mu.Unlock()
	former := others[m.At(m.Replica[slot]).ID]
	if former != nil {
		if theirs := former.Slots(); theirs != nil && theirs.Version >= m.Since[slot] {
			return true // it says that it has stopped
		}
	}
	return time.Since(learned) >= master.Silence
}

// work reports what a home reports: copies are made at once, and slots taken over
// that the former home may be about to leave.
func (h *home) work() {
	m := h.Slots()
	if m == nil {
		return
	}
	var synced []yr.Slot
	for slot := range m.Home {
		if m.Replica[slot] != yr.NoNode && m.Sync[slot] == yr.SlotCopying && h.mine(m, slot) {
			synced = append(synced, yr.Slot(slot))
		}
	}
	if len(synced) > 0 {
		h.SlotsInSync(m.Version, synced)
	}
}

// takeOver reports the slots that a node has taken over.
func (h *home) takeOver(others map[yr.Node]*home) {
	m := h.Slots()
	if m == nil {
		return
	}
	var taken []yr.Slot
	for slot, sync := range m.Sync {
		if (sync == yr.SlotHandingOver || sync == yr.SlotRestoring) && h.decides(slot, others) {
			taken = append(taken, yr.Slot(slot))
		}
	}
	if len(taken) > 0 {
		h.SlotsInSync(m.Version, taken)
	}
}

// homes are the nodes that live.
type homes map[yr.Node]*home

// every is the distance of the slots that are looked at; all would take long.
const every = 31

// served reports whether somebody decides about each slot, and fails if two do.
func (hs homes) served(t *testing.T) bool {
	t.Helper()
	synctest.Wait() // no node gets another map while the nodes are compared
	all := true
	for slot := 0; slot < yr.Slots; slot += every {
		var who yr.Node
		for id, h := range hs {
			if !h.decides(slot, hs) {
				continue
			}
			require.Empty(t, who, "slot %d is at home on %s and on %s", slot, who, id)
			who = id
		}
		all = all && who != ""
	}
	return all
}

// until lets time pass until all slots are served, and says how long that took.
func (hs homes) until(t *testing.T, settled func() bool, limit time.Duration) time.Duration {
	t.Helper()
	began := time.Now()
	for !hs.served(t) || !settled() {
		require.Less(t, time.Since(began), limit, "the slots do not come to rest; served: %v", hs.served(t))
		pass(10 * time.Millisecond)
		for _, h := range hs {
			h.takeOver(hs)
		}
	}
	return time.Since(began)
}

// settled: every node that may have slots has its part of them, each with a replica
// in sync, and the others have none.
func (hs homes) settled(want ...yr.Node) func() bool {
	return func() bool {
		for _, h := range hs {
			m := h.Slots()
			if m == nil {
				return false
			}
			has := make(map[yr.Node]int)
			for slot, home := range m.Home {
				if home == yr.NoNode || len(want) > 1 && m.Sync[slot] != yr.SlotInSync {
					return false
				}
				has[m.At(home).ID]++
			}
			for _, id := range want {
				if has[id] < yr.Slots/len(want)/2 {
					return false
				}
			}
			if len(has) != len(want) {
				return false
			}
		}
		return true
	}
}

func (hs homes) kill(t *testing.T, id yr.Node) {
	hs[id].kill(t)
	delete(hs, id)
}

func TestSlotsFollowTheNodes(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		hs := homes{"a": w.home("a")}
		defer func() {
			for id := range hs {
				hs.kill(t, id)
			}
		}()
		require.Less(t, hs.until(t, hs.settled("a"), time.Second), 50*time.Millisecond)
		born := hs["a"].Slots().Born

		hs["b"], hs["c"] = w.home("b"), w.home("c")
		took := hs.until(t, hs.settled("a", "b", "c"), 5*time.Second)
		t.Logf("three nodes have their slots after %v", took)

		w.election.set("m1")
		pass(2 * time.Second) // a heartbeat, then a search for the leader
		hs.until(t, hs.settled("a", "b", "c"), 0)
		require.Equal(t, uint64(2), hs["a"].Slots().Version>>12, "the new leader's maps are newer")

		hs.kill(t, "b")
		took = hs.until(t, hs.settled("a", "c"), 10*time.Second)
		t.Logf("the slots of a node that was killed are served after %v", took)
		require.Less(t, took, master.Silence+time.Second)

		drained := make(chan error, 1)
		hs["a"].setLoad(master.Load{Available: cpus(4), Empty: true})
		go func() { drained <- hs["c"].Drain(t.Context(), "a", time.Minute) }()
		hs.until(t, func() bool { return hs.settled("c")() && len(drained) > 0 }, 7*time.Second)
		require.NoError(t, <-drained)
		require.Equal(t, born, hs["c"].Slots().Born, "nothing was lost")
	})
}

func TestANodeThatIsCutOffStopsBeforeItsSlotsAreGiven(t *testing.T) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		hs := homes{"a": w.home("a"), "b": w.home("b")}
		defer func() {
			for id := range hs {
				hs.kill(t, id)
			}
		}()
		hs.until(t, hs.settled("a", "b"), 5*time.Second)
		w.net.cable("b", false)
		cut := time.Now()
		took := hs.until(t, func() bool { return hs["a"].Slots().Version > hs["b"].Slots().Version }, 10*time.Second)
		require.Greater(t, took, master.LostAfter)
		require.True(t, hs["b"].Authority().Before(cut.Add(master.LostAfter)))
		w.net.cable("b", true)
		hs.until(t, hs.settled("a", "b"), 10*time.Second)
		require.Equal(t, uint64(2), hs["b"].Incarnation())
	})
}

func TestASuspensionEndsTheAuthorityUntilTheNextHeartbeat(t *testing.T) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		var suspended atomic.Int64
		laptop := w.join("laptop", func(o *client.Options) {
			o.Clock = &clustertime.Clock{Suspended: func(time.Time) time.Duration { return time.Duration(suspended.Load()) }}
			o.OnSlots = func(*yr.SlotMap) {}
		})
		pass(3 * time.Second)
		require.True(t, time.Now().Before(laptop.Authority()))
		suspended.Add(int64(time.Minute))
		require.False(t, time.Now().Before(laptop.Authority()))
		pass(2 * time.Second)
		require.True(t, time.Now().Before(laptop.Authority()))
	})
}

// A node that reports and does not take the map in must not go on by an old one.
func TestAuthorityNeedsTheNewestMap(t *testing.T) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		hold := make(chan struct{})
		slow := w.join("slow", func(o *client.Options) {
			o.OnSlots = func(m *yr.SlotMap) {
				if len(m.Nodes) > 1 {
					<-hold
				}
			}
		})
		pass(3 * time.Second)
		require.True(t, time.Now().Before(slow.Authority()))
		w.join("other")
		pass(master.LostAfter)
		require.False(t, time.Now().Before(slow.Authority()))
		require.True(t, slow.Joined())
		close(hold)
		pass(time.Second)
		require.True(t, time.Now().Before(slow.Authority()))
	})
}

func TestSlotsStayWhileTheRegistryIsAway(t *testing.T) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		hs := homes{"a": w.home("a"), "b": w.home("b")}
		defer func() {
			for id := range hs {
				hs.kill(t, id)
			}
		}()
		hs.until(t, hs.settled("a", "b"), 5*time.Second)
		version := hs["a"].Slots().Version
		w.kv.Pause(true)
		for range 600 {
			pass(100 * time.Millisecond)
			require.True(t, hs.served(t))
		}
		require.Equal(t, version, hs["a"].Slots().Version)
		w.kv.Pause(false)
	})
}

// Node a restarts, so b becomes the only copy of its own slots. Then the leader changes, and b is declared dead.
func TestTheNextLeaderKnowsWhetherAMapWasConfirmed(t *testing.T) {
	for name, confirms := range map[string]bool{"confirmed": true, "unconfirmed": false} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 2, func(t *testing.T, w *world) {
				hs := homes{"a": w.home("a"), "b": w.home("b")}
				hs.until(t, hs.settled("a", "b"), 5*time.Second)
				before, b := hs["a"].Slots(), hs["b"]
				b.stop() // it reports no copy as complete from now on
				if !confirms {
					hs.kill(t, "b")
				}
				hs.kill(t, "a")
				hs["a"] = w.home("a")
				defer hs.kill(t, "a")
				pass(time.Second)
				if confirms {
					require.Equal(t, hs["a"].Slots().Version, b.Slots().Version)
					hs.kill(t, "b")
				}

				w.election.set("m1")
				hs.until(t, hs.settled("a"), 15*time.Second)
				for slot, now := range hs["a"].Slots().Born {
					wasAlone := confirms && before.At(before.Home[slot]).ID == "b"
					require.Equal(t, wasAlone, now != before.Born[slot], "whether slot %d was declared lost", slot)
				}
			})
		})
	}
}

func TestAMapFromBeforeAnOutageCannotBeConfirmed(t *testing.T) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		withKeys := func(o *client.Options) {
			o.OnSlots = func(*yr.SlotMap) {}
			o.Machine.Timeouts = yr.NodeTimeouts{Unreachable: yr.DefaultUnreachableTimeout, Dead: yr.DefaultDeadTimeout}
		}
		a, b, leader := w.join("a", withKeys), w.join("b", withKeys), w.direct("m0")
		pass(2 * time.Second)
		before, incarnation := b.Slots().Version, b.Incarnation()
		confirm := func(version uint64) error {
			request := &masterpb.ReportSlotsRequest{Node: "b", Incarnation: incarnation, Confirms: version}
			_, err := leader.ReportSlots(t.Context(), request)
			return err
		}
		require.NoError(t, confirm(before))

		w.net.cable("b", false)
		pass(8 * time.Second)
		require.True(t, a.Slots().Member("b").Unreachable())
		w.net.cable("b", true)
		pass(5 * time.Second)
		require.ErrorContains(t, confirm(before), "unreachable since that map")
		require.NoError(t, confirm(a.Slots().Version))
	})
}

// Whatever is cut, killed, restarted, drained or elected: never do two nodes decide
// about a slot, and when there is peace again, one does.
func TestNeverTwoHomes(t *testing.T) {
	for seed := range uint64(2) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			inWorld(t, 3, func(t *testing.T, w *world) { chaos(t, w, rand.New(rand.NewPCG(seed, 0))) })
		})
	}
}

func chaos(t *testing.T, w *world, random *rand.Rand) {
	ids := []yr.Node{"a", "b", "c", "d"}
	hs := make(homes)
	defer func() {
		for id := range hs {
			hs.kill(t, id)
		}
	}()
	cut := make(map[string]bool)
	cable := func(address string, whole bool) {
		cut[address] = !whole
		w.net.cable(address, whole)
	}
	for _, id := range ids {
		var err error
		hs[id], err = w.tryHome(id, func(o *client.Options) { o.Machine.Timeouts.Dead = 20 * time.Second })
		require.NoError(t, err)
	}
	for range 25 {
		id, m := ids[random.IntN(len(ids))], w.names[random.IntN(len(w.names))]
		switch what := random.IntN(7); {
		case what == 0:
			cable(string(id), cut[string(id)])
		case what == 1:
			cable(m, cut[m])
		case what == 2:
			w.election.set(m)
		case what == 3 && hs[id] != nil:
			hs.kill(t, id)
		case what <= 4 && hs[id] == nil && !cut[string(id)]:
			if n, err := w.tryHome(id); err == nil {
				hs[id] = n
			}
		case what == 5 && hs[id] != nil:
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			_ = hs[id].SetCordoned(ctx, id, false)
			cancel()
		case what == 6 && hs[id] != nil:
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			_ = hs[id].Drain(ctx, id, time.Minute)
			cancel()
		}
		for range random.IntN(60) {
			pass(100 * time.Millisecond)
			hs.served(t)
			for _, h := range hs {
				h.takeOver(hs)
			}
		}
	}
	for address := range cut {
		cable(address, true)
	}
	w.election.set("m0")
	pass(10 * time.Second)
	for _, id := range ids {
		if hs[id] == nil {
			hs[id] = w.home(id)
		}
		require.NoError(t, hs[id].SetCordoned(t.Context(), id, false))
	}
	hs.until(t, hs.settled(ids...), time.Minute)
}
