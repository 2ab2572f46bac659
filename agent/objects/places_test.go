package objects

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func TestTheNextDaemonFindsExactlyThePlacesThatWereNotFreed(t *testing.T) {
	const capacity = 10
	random, memory := rand.New(rand.NewPCG(1, 0)), make([]byte, capacity*recordSize)
	table, want := openPlaces(memory), map[yr.Place]yr.ID{}
	for range 2000 {
		place := yr.Place{Segment: 1, Generation: 2, Offset: random.Uint64N(2*capacity) << 32, Length: 3}
		if _, live := want[place]; live {
			table.remove(place)
			delete(want, place)
		} else {
			id := yr.NewID()
			table.add(id, place)
			table.addReader(place, id)
			if len(want) < capacity { // A full table records nothing more.
				want[place] = id
			}
		}
		if random.IntN(5) == 0 {
			table = openPlaces(memory)
		}
		require.Len(t, table.records, len(want))
		for place, id := range want {
			require.True(t, table.has(id, place))
			require.Equal(t, filterOf(id), table.records[place].readers())
		}
	}
}
