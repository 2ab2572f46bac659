package values_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/agent/keys"
	"yr/pkg/yr"
)

func TestKeysThatMayEndMakeRoomInTheirOrder(t *testing.T) {
	n := newNode(t)
	for i, mode := range []yr.WriteMode{yr.MemoryOnly, yr.MemoryEvict, yr.MemoryEvict, yr.MemoryEvict, yr.MemoryEvict} {
		key := fmt.Sprint("k", i)
		n.bindAs("acme", key, i, mode)
		n.oldest = append(n.oldest, n.object("acme", key))
	}
	reader := n.names.Join(yr.NewID(), "")
	require.NoError(t, reader.Retain(n.oldest[1], 1))
	left := func() (list []int) {
		for i := range 5 {
			if !n.object("acme", fmt.Sprint("k", i)).IsZero() {
				list = append(list, i)
			}
		}
		return list
	}
	n.Evict(2 * size)
	require.Equal(t, []int{0, 1, 3, 4}, left(), "k0 must stay, somebody reads k1, and k2 was used before k3")
	require.True(t, n.spared[n.object("acme", "k0")], "a value that stays is not asked for all the time")
	n.Evict(size)
	require.Len(t, left(), 4, "the homes need a moment to answer")
	n.now = n.now.Add(time.Second)
	n.Evict(size)
	require.Equal(t, []int{0, 1, 4}, left())
	require.Equal(t, uint64(2), n.Stats().Evicted, "k0 was asked, and stays")
}

func TestSmallWritesWaitForMemory(t *testing.T) {
	for _, c := range []struct {
		name string
		room bool
		gone bool
		want yr.Code
	}{
		{"there is some in time", true, false, yr.OK}, {"there is none", false, false, yr.StoreFull}, {"nobody waits for them", false, true, yr.StoreFull},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newNode(t)
			n.bound.full = true
			key := []byte("small")
			set := &keys.Set{Deadline: n.now.Add(time.Second), Writes: []keys.Write{{Key: key, Binding: keys.Binding{Value: []byte("value")}}}}
			answered, code := false, yr.OK
			n.Set(set, func(failed []keys.Outcome, _ error) {
				require.True(t, n.RetryWrites(set, failed, func() bool { return c.gone }, func(failed []keys.Outcome, _ error) {
					if answered = true; len(failed) > 0 {
						code = failed[0].Code
					}
				}))
			})
			clear(key) // it was the frame's
			require.False(t, answered)
			n.bound.full = !c.room
			n.pass("an answer", func() bool { return answered })
			require.Equal(t, c.want, code)
			n.Get(&keys.Get{Keys: [][]byte{[]byte("small")}}, func(found []keys.Found) { require.Equal(t, c.room, found[0].Code == yr.OK) })
		})
	}
}

// cluster is one in which this node decides about everything.
type cluster struct{}

func (cluster) Send(yr.Node, func([]byte) []byte) {}
func (cluster) Met(yr.Node) bool                  { return true }
func (cluster) Authority() time.Time              { return time.Unix(2e9, 0) }
func (cluster) SlotsInSync(uint64, []yr.Slot)     {}
func (cluster) SlotsStalled(uint64, []yr.Slot)    {}
func (cluster) SlotsAlone(uint64, []yr.Slot)      {}

func TestValuesOfANodeThatLeavesAreTakenOver(t *testing.T) {
	n := newNode(t)
	n.cluster = cluster{}
	n.start()
	other := yr.Tag([]byte("xyz"))
	m := &yr.SlotMap{Version: 1, Nodes: []yr.SlotNode{{ID: "n1", Tag: n.tag, Incarnation: 1}}}
	for slot := range m.Home {
		m.Replica[slot], m.Born[slot] = yr.NoNode, 1
	}
	n.Map(m, 1)
	both := *m
	both.Version, both.Nodes = 2, append(both.Nodes, yr.SlotNode{ID: "n2", Tag: other, Incarnation: 1})
	n.Map(&both, 1)
	n.bind("default", "own", -1)
	for i := range 20 {
		id := other.NewID()
		n.copied[id] = i
		n.Set(&keys.Set{Writes: []keys.Write{{Key: fmt.Append(nil, "k", i), Binding: keys.Binding{Object: id, Size: size}}}}, func(failed []keys.Outcome, err error) {
			require.NoError(t, err)
			require.Empty(t, failed)
		})
	}
	unread := n.object("default", "k7")
	delete(n.copied, unread) // as long as the link is broken

	leaves := both
	leaves.Version, leaves.Nodes = 3, []yr.SlotNode{m.Nodes[0], {ID: "n2", Tag: other, Incarnation: 1, State: yr.NodeDraining}}
	n.Map(&leaves, 1)
	n.pass("all but one are here", func() bool { return n.Kept() == 20 })
	require.Equal(t, unread, n.object("default", "k7"))
	n.copied[unread] = 7
	n.pass("all are here", func() bool { return n.Kept() == 21 })
	for i := range 20 {
		require.Equal(t, i, n.value(n.object("default", fmt.Sprint("k", i))))
	}
	require.False(t, n.BlocksDrain(), "this node stays")
	n.SetDraining(true)
	require.False(t, n.BlocksDrain(), "there is nobody to take them")
	both.Version = 4
	n.Map(&both, 1)
	require.True(t, n.BlocksDrain())
}
