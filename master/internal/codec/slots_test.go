package codec_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"yr/master/internal/codec"
	"yr/master/masterpb"
	"yr/master/slots"
	"yr/pkg/yr"
)

// maps are the slot maps of a cluster to which one node after the other comes, and
// of which the first then dies. Every second is in sync at once.
func maps(nodes int) (all []*yr.SlotMap) {
	var p slots.Planner
	var m *yr.SlotMap
	var living []yr.SlotNode
	var reports []slots.Report
	next := func() bool {
		next, changed := p.Next(m, uint64(len(all)+1)<<10, living, reports)
		if reports = nil; changed {
			m = next
			all = append(all, m)
		}
		return changed
	}
	settle := func() {
		for next() {
			for slot, home := range m.Home {
				if n := m.At(home); m.Replica[slot] != yr.NoNode && m.Sync[slot] != yr.SlotInSync {
					reports = append(reports, slots.Report{Node: n.ID, Incarnation: n.Incarnation, Slot: yr.Slot(slot), Version: m.Version, InSync: true})
				}
			}
		}
	}
	for i := range nodes {
		living = append(living, yr.SlotNode{
			ID: yr.Node(fmt.Sprintf("node-%04d", i)), Tag: yr.Tag([]byte("a1B")), Address: "10.0.0.1:22773", Incarnation: uint64(i), State: yr.NodeReady,
		})
		if i == 0 || i == nodes-1 {
			settle()
		}
	}
	living = living[1:]
	next()
	return all
}

func TestASlotMapThereAndBack(t *testing.T) {
	all := maps(5)
	last := all[len(all)-1]
	whole, err := codec.SlotMap(nil, codec.Slots(last, 0))
	require.NoError(t, err)
	require.Equal(t, last, whole)
	for _, old := range all[:len(all)-1] {
		m, err := codec.SlotMap(old, codec.Slots(last, old.Version))
		require.NoError(t, err)
		require.Equal(t, last, m, "from version %d on", old.Version)
	}
	fallbacks := &slots.Fallbacks{
		0:            {Node: "a", Incarnation: 1, Since: 7},
		9:            {Node: "a", Incarnation: 2, Since: 8},
		yr.Slots - 1: {Node: "a", Incarnation: 1, Since: 7},
	}
	packed, err := codec.PackSlots(last, fallbacks)
	require.NoError(t, err)
	unpacked, unpackedFallbacks, err := codec.UnpackSlots(packed)
	require.NoError(t, err)
	require.Equal(t, last, unpacked)
	require.Equal(t, fallbacks, unpackedFallbacks)
}

func TestChangesOfAnotherSlotMapAreNoticed(t *testing.T) {
	all := maps(3)
	last := all[len(all)-1]
	other := *all[len(all)-2]
	for slot, since := range last.Since {
		if since < last.Version {
			other.Born[slot]++ // which the changes do not touch
			break
		}
	}
	p := codec.Slots(last, other.Version)
	_, err := codec.SlotMap(&other, p)
	require.ErrorContains(t, err, "has the sum")
	_, err = codec.SlotMap(all[0], p)
	require.ErrorContains(t, err, "a node that has another")
	_, err = codec.SlotMap(nil, p)
	require.Error(t, err)
}

// A node that dies costs the others little, however many there are.
func TestTheChangesAfterADeathAreFew(t *testing.T) {
	all := maps(100)
	before, after := all[len(all)-2], all[len(all)-1]
	require.Less(t, proto.Size(codec.Slots(after, before.Version)), 2000)
}

func FuzzSlotMap(f *testing.F) {
	all := maps(3)
	for i, m := range all {
		for _, base := range []uint64{0, all[0].Version} {
			raw, err := proto.Marshal(codec.Slots(m, base))
			require.NoError(f, err)
			f.Add(raw, i%2 == 0)
		}
	}
	f.Fuzz(func(t *testing.T, raw []byte, packed bool) {
		if packed {
			if m, _, err := codec.UnpackSlots(raw); err == nil {
				require.NotNil(t, m)
			}
			return
		}
		p := new(masterpb.SlotsResponse)
		if proto.Unmarshal(raw, p) != nil {
			return
		}
		old := all[0]
		if p.GetBase() == 0 {
			old = nil
		}
		m, err := codec.SlotMap(old, p)
		if err != nil {
			return
		}
		for slot := range m.Home {
			require.True(t, m.Home[slot] == yr.NoNode || m.At(m.Home[slot]) != nil)
			require.True(t, m.Replica[slot] == yr.NoNode || m.At(m.Replica[slot]) != nil)
		}
		again, err := codec.SlotMap(nil, codec.Slots(m, 0))
		require.NoError(t, err)
		require.Equal(t, m, again)
	})
}

// BenchmarkSlotMap is what a node that dies costs the leader for each of the others,
// and each of them:
//
//	go test -run '^$' -bench SlotMap ./master/internal/codec
func BenchmarkSlotMap(b *testing.B) {
	for _, nodes := range []int{3, 100, 1000} {
		all := maps(nodes)
		before, after := all[len(all)-2], all[len(all)-1]
		changes := codec.Slots(after, before.Version)
		raw, err := proto.Marshal(changes)
		require.NoError(b, err)
		b.Run(fmt.Sprintf("leader/nodes=%d", nodes), func(b *testing.B) {
			for b.Loop() {
				if _, err := proto.Marshal(changes); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(len(raw)), "B")
			b.ReportMetric(float64(proto.Size(codec.Slots(after, 0))), "B-whole")
		})
		b.Run(fmt.Sprintf("node/nodes=%d", nodes), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				p := new(masterpb.SlotsResponse)
				if err := proto.Unmarshal(raw, p); err != nil {
					b.Fatal(err)
				}
				if _, err := codec.SlotMap(before, p); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
