package slots_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/master/slots"
	"yr/pkg/yr"
)

// history is a cluster that tells the planner what happens, with homes that copy
// their tables and hand over at once.
type history struct {
	slots.Planner
	t       testing.TB
	m       *yr.SlotMap
	living  []yr.SlotNode
	reports []slots.Report
}

func (h *history) join(ids ...yr.Node) {
	for _, id := range ids {
		h.living = append(h.living, yr.SlotNode{ID: id, Incarnation: 1, State: yr.NodeReady})
	}
}

// change edits a node that lives.
func (h *history) change(id yr.Node, edit func(*yr.SlotNode)) {
	for i := range h.living {
		if h.living[i].ID == id {
			edit(&h.living[i])
		}
	}
}

func (h *history) die(id yr.Node) {
	var rest []yr.SlotNode
	for _, n := range h.living {
		if n.ID != id {
			rest = append(rest, n)
		}
	}
	h.living = rest
}

// step makes the next map; false if there is nothing new.
func (h *history) step() bool {
	version := uint64(1)
	if h.m != nil {
		version = h.m.Version + 1
	}
	next, changed := h.Next(h.m, version, h.living, h.reports)
	h.reports = nil
	if changed {
		h.m = next
	}
	return changed
}

// confirm has every node confirm the map, as it must before it acts on it.
func (h *history) confirm() {
	for _, n := range h.living {
		h.Fallbacks.Confirm(h.m, n.ID, h.m.Version)
	}
}

// sync has every home report that its replica has everything.
func (h *history) sync() {
	for slot, home := range h.m.Home {
		if h.m.Replica[slot] != yr.NoNode && h.m.Sync[slot] != yr.SlotInSync {
			n := h.m.At(home)
			h.reports = append(h.reports, slots.Report{
				Node: n.ID, Incarnation: n.Incarnation, Slot: yr.Slot(slot), Version: h.m.Version, InSync: true,
			})
		}
	}
}

// settle goes on until nothing changes, and returns the number of maps that took.
func (h *history) settle() (maps int) {
	h.t.Helper()
	for ; maps < 1000; maps++ {
		if h.m != nil {
			h.sync()
		}
		if !h.step() {
			return maps
		}
	}
	h.t.Fatal("the slots never come to rest")
	return maps
}

func (h *history) homes() map[yr.Node]int {
	count := make(map[yr.Node]int)
	for _, home := range h.m.Home {
		if n := h.m.At(home); n != nil {
			count[n.ID]++
		}
	}
	return count
}

// moved is how many slots have another home than before.
func (h *history) moved(before *yr.SlotMap) (count int) {
	for slot := range h.m.Home {
		if before.At(before.Home[slot]).ID != h.m.At(h.m.Home[slot]).ID {
			count++
		}
	}
	return count
}

func TestOneNodeIsHomeOfAll(t *testing.T) {
	h := &history{t: t}
	h.join("a")
	require.Equal(t, 1, h.settle())
	require.Equal(t, map[yr.Node]int{"a": yr.Slots}, h.homes())
	require.Equal(t, uint16(yr.NoNode), h.m.Replica[7])
	require.Equal(t, h.m.Version, h.m.Born[7])
}

func TestAFewSlotsMoveWhenANodeComes(t *testing.T) {
	h := &history{t: t}
	h.join("a", "b", "c", "d")
	h.settle()
	for id, count := range h.homes() {
		require.InDelta(t, yr.Slots/4, count, 150, "node %s", id)
	}
	before := h.m
	h.join("e")
	h.settle()
	require.InDelta(t, yr.Slots/5, h.moved(before), 150)
	require.Equal(t, h.moved(before), h.homes()["e"], "slots move to the new node only")
	require.Equal(t, before.Born, h.m.Born, "nothing is lost")
}

func TestANodeIsSecondBeforeItIsHome(t *testing.T) {
	h := &history{t: t}
	h.join("a")
	h.settle()
	h.join("b")
	require.True(t, h.step())
	require.Equal(t, map[yr.Node]int{"a": yr.Slots}, h.homes())
	require.False(t, h.step(), "until it has everything")

	h.sync()
	require.True(t, h.step())
	require.Equal(t, slots.Moving, h.homes()["b"], "so many change their home at once")
	for slot, home := range h.m.Home {
		if h.m.At(home).ID == "b" {
			require.Equal(t, yr.SlotHandingOver, h.m.Sync[slot])
			require.Equal(t, yr.Node("a"), h.m.At(h.m.Replica[slot]).ID)
		}
	}
}

func TestTheSecondOfADeadHomeTakesOver(t *testing.T) {
	h := &history{t: t}
	h.join("a", "b", "c")
	h.settle()
	before := h.m
	h.die("b")
	require.True(t, h.step())
	for slot, home := range before.Home {
		if before.At(home).ID == "b" {
			require.Equal(t, before.At(before.Replica[slot]).ID, h.m.At(h.m.Home[slot]).ID)
		}
	}
	require.Equal(t, before.Born, h.m.Born)
	h.settle()
	require.Zero(t, h.homes()["b"])
}

func TestASlotBeginsFromNothingWhenNobodyHasAllOfIt(t *testing.T) {
	h := &history{t: t}
	h.join("a")
	h.settle()
	h.join("b")
	h.step() // b is replica of all and has nothing
	h.die("a")
	require.True(t, h.step())
	require.Equal(t, map[yr.Node]int{"b": yr.Slots}, h.homes())
	require.Equal(t, h.m.Version, h.m.Born[99])
}

func TestAHomeThatGoesOnAloneLeavesNoHeir(t *testing.T) {
	h := &history{t: t}
	h.join("a", "b")
	h.settle()
	slot := 0
	for h.m.At(h.m.Home[slot]).ID != "a" {
		slot++
	}
	alone := slots.Report{Node: "a", Incarnation: 1, Slot: yr.Slot(slot), Version: h.m.Version}
	late := slots.Report{Node: "a", Incarnation: 1, Slot: yr.Slot(slot), Version: h.m.Version, InSync: true}
	h.reports = []slots.Report{alone}
	require.True(t, h.step())
	require.Equal(t, yr.SlotCopying, h.m.Sync[slot])
	h.reports = []slots.Report{late}
	require.False(t, h.step(), "what was said before the slot changed counts no more")
	h.confirm()
	h.die("a")
	h.step()
	require.Equal(t, h.m.Version, h.m.Born[slot])
}

// A home may lose its replica and have it again before the leader makes a map.
func TestTheLastReportHolds(t *testing.T) {
	for _, last := range []bool{true, false} {
		h := &history{t: t}
		h.join("a", "b")
		h.settle()
		home, replica := h.m.At(h.m.Home[0]), h.m.At(h.m.Replica[0])
		for _, inSync := range []bool{!last, last} {
			h.reports = append(h.reports, slots.Report{Node: home.ID, Incarnation: home.Incarnation, Version: h.m.Version, InSync: inSync})
		}
		born := h.m.Born[0]
		h.die(home.ID)
		require.True(t, h.step())
		require.Equal(t, replica.ID, h.m.At(h.m.Home[0]).ID)
		require.Equal(t, last, h.m.Born[0] == born, "the replica has everything if the home said so last")
	}
}

func TestARestartedNodeKeepsWhatOnlyItHad(t *testing.T) {
	h := &history{t: t}
	h.join("a")
	h.settle()
	before := h.m
	h.change("a", func(n *yr.SlotNode) { n.Incarnation = 2 })
	require.True(t, h.step())
	require.Equal(t, before.Home, h.m.Home)
	require.Equal(t, before.Born, h.m.Born)
	require.Equal(t, h.m.Version, h.m.Since[5], "others learn of its new life")
}

func TestADrainingNodeGivesItsSlotsUp(t *testing.T) {
	h := &history{t: t}
	h.join("a", "b", "c")
	h.settle()
	before := h.m
	h.change("b", func(n *yr.SlotNode) { n.State = yr.NodeDraining })
	h.step()
	require.False(t, slots.Released(h.m, "b"))
	h.settle()
	require.True(t, slots.Released(h.m, "b"))
	require.Equal(t, before.Born, h.m.Born)

	h.change("a", func(n *yr.SlotNode) { n.State = yr.NodeDraining })
	h.change("c", func(n *yr.SlotNode) { n.State = yr.NodeDraining })
	h.settle()
	require.Equal(t, yr.Slots, h.homes()["a"]+h.homes()["b"]+h.homes()["c"], "a node that leaves is better than none")
	require.True(t, slots.Released(h.m, "a"), "nobody is there to take them")
}

// BenchmarkNext is a map of many nodes after one of them has died.
func BenchmarkNext(b *testing.B) {
	for _, nodes := range []int{3, 100, 1000} {
		b.Run(fmt.Sprintf("nodes=%d", nodes), func(b *testing.B) {
			h := &history{t: b}
			for i := range nodes {
				h.join(yr.Node(fmt.Sprint("node-", i)))
			}
			h.settle()
			for b.Loop() {
				var p slots.Planner
				if _, changed := p.Next(h.m, h.m.Version+1, h.living[1:], nil); !changed {
					b.Fatal("nobody noticed")
				}
			}
		})
	}
}

func TestARingAsToolsShowIt(t *testing.T) {
	h := &history{t: t}
	h.join("a")
	h.change("a", func(n *yr.SlotNode) { n.Address, n.HostID, n.State = "h1:31501", "rack-7", yr.NodeStarting })
	h.settle()
	require.Equal(t, yr.DataView{Version: 1, Unreplicated: yr.Slots, Workers: []yr.DataWorkerView{{
		Address: "h1:31501", Node: "a", HostID: "rack-7", Lifecycle: "start", Health: "STARTING", State: "JOINING", Ranges: []string{"[0,4294967295]"},
	}}}, slots.View(h.m))

	h.change("a", func(n *yr.SlotNode) { n.State = yr.NodeReady })
	h.join("b")
	h.settle()
	require.Zero(t, slots.View(h.m).Unreplicated)
	h.change("a", func(n *yr.SlotNode) { n.State = yr.NodeStarting }) // as a new leader believes
	h.change("b", func(n *yr.SlotNode) { n.State = yr.NodeDraining })
	h.step()
	v := slots.View(h.m)
	require.Equal(t, []string{"exiting", "ready"}, []string{v.Workers[0].Lifecycle, v.Workers[1].Lifecycle})

	// The ranges cover the ring, each slot once.
	covered := make(map[uint32]bool)
	for _, w := range v.Workers {
		for _, text := range w.Ranges {
			var start, end uint32
			_, err := fmt.Sscanf(text, "(%d,%d]", &start, &end)
			require.NoError(t, err)
			for at := start + 1; ; at += 1 << 20 {
				require.False(t, covered[at])
				covered[at] = true
				if end-at < 1<<20 {
					break
				}
			}
		}
	}
	require.Len(t, covered, yr.Slots)
}

func TestAHomeMayDieWhileANewReplicaIsFilled(t *testing.T) {
	h := &history{t: t}
	h.join("a", "b", "c")
	h.settle()
	born := h.m.Born
	h.join("d")
	h.step()
	h.die("a")
	h.settle()
	require.True(t, born == h.m.Born, "a slot began from nothing")
}

// The slots of a restarted node go to their other node, which is already dead. Some of them were on their way to a new node.
func TestARestartedNodeKeepsItsCopyWhileSlotsMoveToANewNode(t *testing.T) {
	for maps := range 4 {
		h := &history{t: t}
		h.join("a", "b")
		h.settle()
		born := h.m.Born
		h.join("new")
		h.step()
		for range maps {
			h.sync()
			h.step()
		}
		h.change("a", func(n *yr.SlotNode) { n.Incarnation++ })
		h.step()
		h.step()
		h.die("b")
		h.step()
		h.settle()
		require.True(t, born == h.m.Born, "a slot began from nothing after %d maps", maps)
	}
}

func TestASlotDoesNotReturnToANodeThatHasLostItsMemory(t *testing.T) {
	h := &history{t: t}
	h.join("a", "b")
	h.settle()
	born := h.m.Born
	for _, blank := range []bool{false, true, false} {
		h.Blank = map[yr.Node]bool{"a": blank}
		h.change("a", func(n *yr.SlotNode) { n.Incarnation++ })
		h.step()
	}
	h.die("b")
	h.step()
	for slot := range born {
		require.NotEqual(t, born[slot], h.m.Born[slot], "the loss of slot %d is not reported", slot)
	}
}
