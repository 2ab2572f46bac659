package slots_test

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func (h *history) toggleReachable(id yr.Node) {
	h.change(id, func(n *yr.SlotNode) {
		if n.Unreachable() {
			n.State = yr.NodeReady
		} else {
			n.State, n.Outages = yr.NodeUnreachable, n.Outages+1
		}
	})
}

// In any sequence of outages, a slot never begins anew, only a complete copy becomes its home, and it is offline only
// if it has no reachable one.
func TestOutagesGiveNoSlotUp(t *testing.T) {
	for seed := range uint64(10) {
		random, h := rand.New(rand.NewPCG(seed, 0)), &history{t: t}
		ids := []yr.Node{"a", "b", "c", "d", "e"}[:2+seed%4]
		h.join(ids...)
		h.settle()
		for range 30 {
			h.confirm()
			before := h.m
			for range random.IntN(4) {
				h.toggleReachable(ids[random.IntN(len(ids))])
			}
			h.step()
			require.Equal(t, before.Born, h.m.Born, "seed %d", seed)
			for slot, home := range h.m.Home {
				first, second := before.Home[slot], before.SecondCopy(slot)
				reachable := !h.m.At(first).Unreachable() || second != yr.NoNode && !h.m.At(second).Unreachable()
				if home != first && home != second || h.m.Offline(slot) == reachable {
					t.Fatalf("seed %d: slot %d of the nodes %d and %d has the home %d", seed, slot, first, second, home)
				}
			}
			if random.IntN(2) == 0 {
				h.sync()
				h.step()
			}
		}
	}
}
