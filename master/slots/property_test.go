package slots_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"yr/master/slots"
	"yr/pkg/yr"
)

// table is what a node has of a slot.
type table struct {
	born   uint64 // 0: nothing that is whole
	writes uint32
}

// keepers are nodes that keep their tables as the slot map asks of them.
type keepers struct {
	history
	tables map[yr.Node]*[yr.Slots]table
	acked  [yr.Slots]uint32 // writes that were answered
	waits  [yr.Slots]bool   // the home answers no write that the replica does not have
	alone  [yr.Slots]bool   // the home said so in the reports that are on their way
}

func (k *keepers) alive(id yr.Node) bool {
	return slices.ContainsFunc(k.living, func(n yr.SlotNode) bool { return n.ID == id })
}

// seat is a node at its place in the map.
type seat struct {
	id     yr.Node
	alive  bool
	life   uint64
	tables *[yr.Slots]table
}

// seats finds a node by its place; NoNode is nobody.
func (k *keepers) seats() func(place uint16) *seat {
	all := make([]seat, len(k.m.Nodes)+1)
	for i, n := range k.m.Nodes {
		all[i] = seat{n.ID, k.alive(n.ID), n.Incarnation, k.tables[n.ID]}
	}
	return func(place uint16) *seat { return &all[min(int(place), len(k.m.Nodes))] }
}

// write writes to every slot.
func (k *keepers) write() {
	seats := k.seats()
	for slot := range k.m.Home {
		home, replica := seats(k.m.Home[slot]), seats(k.m.Replica[slot])
		standby := seats(k.m.Standby(slot))
		if !home.alive || k.waits[slot] && !replica.alive || standby.id != "" && !standby.alive {
			continue // it is not answered
		}
		t := &home.tables[slot]
		t.writes++
		if k.waits[slot] {
			replica.tables[slot] = *t
		}
		if standby.alive {
			standby.tables[slot] = *t
		}
		k.acked[slot] = t.writes
	}
}

// report has homes that live copy slots to their replicas, or go on without them.
func (k *keepers) report(some func(slot int) bool, inSync bool) {
	seats := k.seats()
	for slot := range k.m.Home {
		home, replica := seats(k.m.Home[slot]), seats(k.m.Replica[slot])
		if !home.alive || replica.id == "" || !some(slot) || inSync && !replica.alive {
			continue
		}
		if inSync {
			replica.tables[slot] = home.tables[slot]
			k.waits[slot] = true
		}
		k.alone[slot] = !inSync
		k.reports = append(k.reports, slots.Report{
			Node: home.id, Incarnation: home.life, Slot: yr.Slot(slot), Version: k.m.Version, InSync: inSync,
		})
	}
}

// follow makes the next map, and checks that whoever decides by it has every write
// that was answered, unless nobody can.
func (k *keepers) follow(t *rapid.T) {
	before := k.m
	if !k.step() {
		return
	}
	k.confirm()
	seats := k.seats()
	for slot := range k.m.Home {
		home, replica := seats(k.m.Home[slot]), seats(k.m.Replica[slot])
		if home.alive != (len(k.living) > 0) || home == replica && home.id != "" {
			t.Fatalf("slot %d is at home on %q, with %q", slot, home.id, replica.id)
		}
		if before != nil && k.m.Since[slot] == before.Since[slot] {
			continue
		}
		if before == nil || k.m.Born[slot] != before.Born[slot] {
			if before != nil && before.Home[slot] != yr.NoNode {
				former, replica := before.At(before.Home[slot]).ID, before.At(before.Replica[slot])
				require.False(t, k.alive(former), "slot %d is taken from nobody who lives", slot)
				heir := replica != nil && k.alive(replica.ID) && before.Sync[slot] != yr.SlotCopying && !k.alone[slot]
				require.False(t, heir, "slot %d had an heir", slot)
			}
			k.acked[slot] = 0
			if home.alive {
				home.tables[slot] = table{born: k.m.Born[slot]}
			}
		}
		k.waits[slot] = k.m.Sync[slot] != yr.SlotCopying
		if has := (table{k.m.Born[slot], k.acked[slot]}); home.alive && home.tables[slot] != has || k.waits[slot] && replica.tables[slot] != has {
			t.Fatalf("slot %d has %v; not so its home %s or its replica %s", slot, has, home.id, replica.id)
		}
	}
	k.alone = [yr.Slots]bool{}
}

// Nodes come, die, restart with their memory and are drained, homes copy or cannot: no
// write that was answered is lost as long as one of those two lives that have it.
func TestWhateverHappens(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		k := &keepers{history: history{t: nil}, tables: make(map[yr.Node]*[yr.Slots]table)}
		draw := func(what string, most int) int { return rapid.IntRange(0, most).Draw(t, what) }
		for range 30 {
			id := yr.Node(fmt.Sprint("n", draw("node", 5)))
			if k.tables[id] == nil {
				k.tables[id] = new([yr.Slots]table)
			}
			every, first := 1+draw("every", 3), draw("first", 3)
			some := func(slot int) bool { return slot%every == first%every }
			switch event := draw("event", 7); {
			case !k.alive(id):
				k.join(id)
				life := uint64(1)
				if k.m != nil {
					life = k.m.Version + 1
				}
				k.change(id, func(n *yr.SlotNode) { n.Incarnation = life })
			case event == 0:
				k.die(id)
			case event == 1:
				k.change(id, func(n *yr.SlotNode) { n.Incarnation++ })
			case event == 2:
				k.change(id, func(n *yr.SlotNode) { n.State = yr.NodeDraining })
			case event == 3:
				k.change(id, func(n *yr.SlotNode) { n.State = yr.NodeReady })
			case event == 4 && k.m != nil:
				k.report(some, false)
			case k.m != nil:
				k.report(some, true)
			}
			if k.m != nil && draw("writes", 1) == 1 {
				k.write()
			}
			if draw("map", 3) > 0 {
				k.follow(t)
			}
		}
	})
}
