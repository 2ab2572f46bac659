package groups_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/agent/groups"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// create asks for a group; the answer is there once the lab has settled.
func (n *node) create(name, strategy string, cores ...float64) *wirepb.GroupAnswer {
	m := &wirepb.ResourceGroup{Name: name, Strategy: strategy}
	for _, c := range cores {
		m.Bundles = append(m.Bundles, &wirepb.Bundle{Resources: map[string]float64{yr.CPU: c * 1000}})
	}
	answer := &wirepb.GroupAnswer{}
	n.groups.Ask(asker(func(m *wirepb.GroupAnswer) { answer.Status, answer.Groups = m.GetStatus(), m.GetGroups() }),
		job("j"), 1, &wirepb.GroupAsk{Ask: &wirepb.GroupAsk_Create{Create: m}})
	return answer
}

func (n *node) remove(name string) {
	n.groups.Ask(asker(func(*wirepb.GroupAnswer) {}), job("j"), 1, &wirepb.GroupAsk{Ask: &wirepb.GroupAsk_Remove{Remove: name}})
}

func TestAGroupIsReservedWholeAndGivenBackWhole(t *testing.T) {
	l := newLab(2, 2, 2)
	answer := l.nodes["a"].create("g", "STRICT_SPREAD", 1, 1, 1)
	l.settle()
	require.Len(t, answer.GetGroups(), 1, answer.GetStatus().GetMessage())
	for _, n := range l.nodes {
		require.InDelta(t, 1, n.free(), 0)
	}
	l.nodes["b"].remove("g") // from anywhere
	l.settle()
	for _, n := range l.nodes {
		require.InDelta(t, 2, n.free(), 0)
	}
	require.True(t, l.nodes["a"].ended["g"])
}

func TestWhatRunsInABundleKeepsItsRoomUntilItIsGone(t *testing.T) {
	l := newLab(2)
	n := l.nodes["a"]
	n.create("g", "PACK", 2)
	l.settle()
	b, err := n.groups.Find(groups.Key{Tenant: "t", Name: "g"}, 0)
	require.NoError(t, err)
	n.inside[b] = true
	n.remove("g")
	require.Zero(t, n.free(), "it still ends")
	require.True(t, n.groups.Known(b))
	require.False(t, n.groups.Reserved(b))
	l.settle()
	require.InDelta(t, 2, n.free(), 0)
}

func TestABundleOfALostNodeMovesOn(t *testing.T) {
	l := newLab(1, 2, 2)
	answer := l.nodes["a"].create("g", "", 2)
	l.settle()
	first := yr.Node(answer.GetGroups()[0].GetBundles()[0].GetNode())
	l.lose(first)
	_, err := l.nodes["a"].groups.Find(groups.Key{Tenant: "t", Name: "g"}, 0)
	require.NoError(t, err, "what runs in the others stays")
	l.settle()
	now := l.nodes["a"].groups.View()[0]
	require.Equal(t, "created", now.State)
	require.NotEqual(t, first, now.Bundles[0].Node)
}

// TestNoRoomIsLost makes and removes groups at random while work comes and goes and nodes die. In the end every node has all of its
// capacity again.
func TestNoRoomIsLost(t *testing.T) {
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 1))
		l := newLab(4, 4, 4, 4)
		pick := func() *node {
			for {
				if n := l.nodes[yr.Node("abcd"[random.IntN(4)])]; n != nil {
					return n
				}
			}
		}
		for range 60 {
			switch name := fmt.Sprint("g", random.IntN(4)); random.IntN(12) {
			case 0, 1, 2:
				cores := make([]float64, 1+random.IntN(4))
				for i := range cores {
					cores[i] = float64(1 + random.IntN(3))
				}
				pick().create(name, []string{"", "PACK", "SPREAD", "STRICT_SPREAD", "STRICT_PACK"}[random.IntN(5)], cores...)
			case 3, 4:
				pick().remove(name)
			case 5:
				n := pick()
				for b := range n.groups.Here() {
					n.inside[b] = n.groups.Reserved(b)
				}
			case 6:
				pick().groups.Empty(random.IntN(2) == 0)
			case 7:
				if len(l.nodes) > 2 && random.IntN(4) == 0 {
					l.lose(pick().name)
				}
			default:
				for range random.IntN(8) {
					l.step()
				}
			}
		}
		l.settle()
		for _, n := range l.nodes {
			for _, g := range n.groups.View() {
				at := map[yr.Node]bool{}
				for _, b := range g.Bundles {
					at[b.Node] = true
				}
				require.False(t, g.State == "created" && (at[""] || len(at) > len(l.nodes)), "seed %d: %+v", seed, g)
			}
			n.groups.EndGroupsOf(job("j"), "the test is over")
		}
		l.settle()
		for _, n := range l.nodes {
			require.InDelta(t, 4, n.free(), 0, "seed %d: node %s", seed, n.name)
			require.False(t, n.groups.Has(), "seed %d: node %s", seed, n.name)
		}
	}
}

func TestAGroupEndsWhenOthersHadItsName(t *testing.T) {
	for _, taken := range []bool{false, true} {
		l := newLab(2, 2)
		a := l.nodes["a"]
		a.create("g", "", 1)
		l.settle()
		if taken {
			l.names[groups.Key{Tenant: "t", Name: "g"}] = groups.Registration{Node: "b"}
		}
		a.groups.Reincarnated()
		l.settle()
		require.Equal(t, !taken, a.groups.Owns(groups.Key{Tenant: "t", Name: "g"}))
		require.Equal(t, taken, a.ended["g"], "what runs in it")
		room := l.nodes["a"].free() + l.nodes["b"].free()
		require.InDelta(t, map[bool]float64{false: 3, true: 4}[taken], room, 0)
	}
}

// A creation that is repeated after a crash of the owner's daemon may choose another node.
func TestABundleFromBeforeARestartIsReleasedIfItsGroupIsElsewhere(t *testing.T) {
	l := newLab(1, 2, 1)
	answer := l.nodes["a"].create("g", "", 2)
	l.settle()
	stale := &wirepb.Reserve{Group: answer.GetGroups()[0].GetId(), Need: yr.Resources{yr.CPU: yr.Amount(1000)}.Thousandths()}
	_, err := l.nodes["c"].groups.Reserve("a", job("j"), stale, nil)
	require.NoError(t, err)
	require.Zero(t, l.nodes["c"].free())
	l.nodes["b"].groups.Rejoin("a")
	l.nodes["c"].groups.Rejoin("a")
	l.settle()
	require.Zero(t, l.nodes["b"].free())
	require.InDelta(t, 1, l.nodes["c"].free(), 0)
}

func TestWorkFollowsItsBundleOffADrainedNodeWithoutDelay(t *testing.T) {
	l := newLab(1, 2, 2)
	owner, key := l.nodes["a"], groups.Key{Tenant: "t", Name: "g"}
	answer := owner.create("g", "", 2)
	l.settle()
	drained := l.nodes[yr.Node(answer.GetGroups()[0].GetBundles()[0].GetNode())]
	b, err := owner.groups.Find(key, 0)
	require.NoError(t, err)

	drained.inside[b] = true
	drained.groups.SetDraining(true)
	drained.groups.Empty(false)
	require.True(t, drained.groups.Reserved(b), "its worker has not exited")
	delete(drained.inside, b)
	drained.groups.Vacated(b)
	require.False(t, drained.groups.Known(b), "it does not wait for the drain's next round")
}
