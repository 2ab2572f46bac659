package slots_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func TestNoSlotDependsOnTemporaryNodes(t *testing.T) {
	for _, permanent := range [][]yr.Node{{"a"}, {"a", "b", "c"}} {
		h, random := &history{t: t}, rand.New(rand.NewPCG(1, 2))
		h.join(permanent...)
		h.step()
		born := h.m.Born
		for i := range 60 {
			switch name := yr.Node(fmt.Sprint("spot", i)); random.IntN(8) {
			case 0:
				h.living = h.living[:len(permanent)]
			case 1, 2, 3:
				h.join(name)
				h.change(name, func(n *yr.SlotNode) { n.Temporary = true })
			default:
				h.sync()
			}
			h.step()
			require.Equal(t, born, h.m.Born)
			for slot, home := range h.m.Home {
				replica := h.m.At(h.m.Replica[slot])
				if h.m.At(home).Temporary || len(permanent) > 1 && replica.Temporary {
					t.Fatalf("step %d gives slot %d to a temporary node", i, slot)
				}
			}
		}
	}
}
