package fair_test

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/scheduler/fair"
)

// The example of the paper on dominant resource fairness, by Ghodsi and others.
func TestFreeResourcesGoToTheSmallestDominantShare(t *testing.T) {
	free := yr.Resources{yr.CPU: 9, yr.Memory: 18}
	u, owners := fair.NewUsage(free.Clone()), []fair.Owner{{Account: "a"}, {Account: "b"}}
	needs, workers := map[string]yr.Resources{"a": {yr.CPU: 1, yr.Memory: 4}, "b": {yr.CPU: 3, yr.Memory: 1}}, map[string]int{}
	for free[yr.CPU] > 0 {
		next := slices.MinFunc(owners, u.Compare)
		u.Add(next, needs[next.Account])
		free.Sub(needs[next.Account])
		workers[next.Account]++
	}
	require.Equal(t, map[string]int{"a": 3, "b": 2}, workers)
}

func TestHandoversEndWithEvenShares(t *testing.T) {
	one := yr.Resources{yr.CPU: 1}
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 0))
		owners, workers := make([]fair.Owner, 2+r.IntN(5)), make([]int, 1+r.IntN(30))
		u := fair.NewUsage(yr.Resources{yr.CPU: yr.Milli(len(workers))})
		for i := range owners {
			owners[i] = fair.Owner{Tenant: yr.Tenant(strconv.Itoa(i % 2)), Account: strconv.Itoa(i), Queue: "q"}
		}
		u.Add(owners[0], yr.Resources{yr.CPU: yr.Milli(len(workers))})
		for rounds, moved := 0, true; moved; rounds++ {
			require.Less(t, rounds, 20, "seed %d", seed)
			moved = false
			for w := range workers {
				for _, taker := range r.Perm(len(owners)) {
					if u.MayTake(owners[taker], one, owners[workers[w]], one, fair.Running) {
						u.Remove(owners[workers[w]], one)
						u.Add(owners[taker], one)
						workers[w], moved = taker, true
					}
				}
			}
		}
		byTenant, byAccount := [2]int{}, make([]int, len(owners))
		for _, owner := range workers {
			byTenant[owner%2]++
			byAccount[owner]++
		}
		require.InDelta(t, byTenant[0], byTenant[1], 1, "seed %d", seed)
		for i := range owners {
			require.InDelta(t, byAccount[i%2], byAccount[i], 1, "seed %d", seed)
		}
	}
}
