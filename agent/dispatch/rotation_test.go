package dispatch

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestATurnIsShortAndEveryElementGetsOne(t *testing.T) {
	const size = 100 * turnSize
	var r Rotation[int]
	for i := range size {
		r.Changed(i)
	}
	require.Len(t, r.Turn(func(int) bool { return true }), size, "all are new")

	seen := make(map[int]int)
	for range size / turnSize {
		r.Changed(500)
		r.Changed(500)
		turn := r.Turn(func(i int) bool { return i%2 == 0 })
		require.LessOrEqual(t, len(turn), turnSize+1)
		for _, i := range turn {
			seen[i]++
		}
	}
	require.Len(t, seen, size)
	require.Equal(t, size/turnSize, seen[500], "a changed element is in each turn once")
	require.Equal(t, size/2, r.Len())

	r.Changed(1)
	require.Equal(t, size/2+1, r.Len(), "a removed element can return")
}
