package calls

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func TestTheLastFinishedCallsOfEachSessionSurviveRestarts(t *testing.T) {
	random, memory := rand.New(rand.NewPCG(1, 0)), make([]byte, 2000*pageSize)
	f, idle, busy := newFinishedSet(memory), yr.NewTag().NewPrefix(), yr.NewTag().NewPrefix()
	f.add(new(idle.ID(7)))
	var next uint64
	for range 3 {
		var finished, unfinished []yr.ID
		for len(finished) < 5*generationLen/2 {
			for _, i := range random.Perm(1000) {
				if id := busy.ID(next + uint64(i)); i%10 == 0 { //nolint:gosec // positive
					unfinished = append(unfinished, id)
				} else {
					f.add(&id)
					finished = append(finished, id)
				}
			}
			next += 1000
		}
		f = newFinishedSet(memory)
		f.load()
		require.True(t, f.has(idle.ID(7)))
		require.False(t, slices.ContainsFunc(unfinished, f.has))
		require.Empty(t, slices.DeleteFunc(finished[len(finished)-generationLen:], f.has))
	}
	f.drop(idle)
	f = newFinishedSet(memory)
	f.load()
	require.False(t, f.has(idle.ID(7)))
}

func TestAFullSetDropsTheSessionsThatWereIdleLongest(t *testing.T) {
	f, tag := newFinishedSet(make([]byte, 8*pageSize)), yr.NewTag()
	idle, busy := tag.NewPrefix(), tag.NewPrefix()
	f.add(new(idle.ID(0)))
	for i := range uint64(100) {
		f.add(new(busy.ID(i)))
		f.add(new(tag.NewPrefix().ID(0)))
	}
	require.True(t, f.has(busy.ID(0)))
	require.False(t, f.has(idle.ID(0)))
}
