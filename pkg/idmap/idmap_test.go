package idmap

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func TestItBehavesAsGosMap(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	var m Map[yr.ID]
	model := map[yr.ID]*yr.ID{}
	for step := range 50_000 {
		id := yr.ID{0: byte(random.UintN(2)), yr.IDLen - 1: byte(random.UintN(256))} //nolint:gosec // below 256
		if filling := step/5000%2 == 1; filling && random.IntN(4) > 0 {
			m.Set(id, &id)
			model[id] = &id
		} else {
			require.Same(t, model[id], m.Get(id))
			m.Delete(id)
			delete(model, id)
		}
		require.Len(t, model, m.Len())
	}
	require.ElementsMatch(t, slices.Collect(maps.Values(model)), slices.Collect(m.Values()))
	for id := range m.Values() {
		m.Delete(*id)
	}
	require.Zero(t, m.Len())
	require.Len(t, m.pages, 1)
}

func TestNeighboursShareAPage(t *testing.T) {
	var m Map[int]
	prefix := yr.NewID().Prefix()
	for n := range uint64(10 * pageLen) {
		m.Set(prefix.ID(n), new(int))
	}
	require.Len(t, m.pages, 10)
}
