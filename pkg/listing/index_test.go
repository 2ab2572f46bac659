package listing

import (
	"cmp"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEachFilterHasItsValuesInOrder(t *testing.T) {
	x := New(cmp.Compare[int], func(v int) []int { return []int{v % 3, v % 5} }) // the two may be equal
	var present [30]bool
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		v := random.IntN(len(present))
		if present[v] = random.IntN(2) == 0; present[v] {
			x.Add(v)
		} else {
			x.Remove(v)
		}
		filter := random.IntN(5)
		var want []int
		for v, is := range present {
			if is && (v%3 == filter || v%5 == filter) {
				want = append(want, v)
			}
		}
		require.Equal(t, want, x.Select(filter))
	}
	for v := range present {
		x.Remove(v)
	}
	require.Empty(t, x.lists)
}
