package ownership

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

// Masters join, leave, and release and claim shards in any order.
func TestAnAssignmentIsEvenAndHoldsWhileItIsCarriedOut(t *testing.T) {
	chance, owners := rand.New(rand.NewPCG(1, 0)), make([]yr.Node, 15)
	for range 500 {
		masters := slices.DeleteFunc([]yr.Node{"a", "b", "c", "d", "e"}, func(yr.Node) bool { return chance.IntN(3) == 0 })
		before, next := slices.Clone(owners), balance(owners, masters)
		for !slices.Equal(owners, next) {
			if shard := chance.IntN(len(owners)); owners[shard] == "" {
				owners[shard] = next[shard]
			} else if owners[shard] != next[shard] {
				owners[shard] = ""
			}
			require.Equal(t, next, balance(owners, masters))
		}
		for _, m := range masters {
			var has, lost, got int
			for shard := range owners {
				switch was, is := before[shard] == m, owners[shard] == m; {
				case was && is:
					has++
				case is:
					has, got = has+1, got+1
				case was:
					lost++
				}
			}
			require.InDelta(t, float64(len(owners))/float64(len(masters)), has, 0.99)
			require.Zero(t, lost*got, "no master gives one up and takes another")
		}
	}
}
