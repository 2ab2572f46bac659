package binding

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func TestAnEssentialTableGrowsALittleInAFullStoreAndSurvivesACrash(t *testing.T) {
	m := newMachine(t, 8<<20)
	_, err := m.store.Pages("other", 8<<20)
	require.NoError(t, err)
	table, r := m.open(), Record{Value: make([]byte, 500)}
	require.ErrorIs(t, table.Put(1, []byte("first"), &r), yr.StoreFull)

	table.Essential = true
	require.NoError(t, table.Put(1, []byte("first"), &r))
	for n := 0; err == nil; n++ {
		require.Less(t, n*len(r.Value), 8<<20)
		err = table.Put(1, fmt.Append(nil, n), &r)
	}
	require.ErrorIs(t, err, yr.StoreFull)
	require.NoError(t, m.store.Check())

	_, found := m.restart().Get(1, []byte("first"))
	require.True(t, found)
}

func TestKeysOfLargeValuesGrowALittleInAFullStoreAndLeaveRoomForAnEssentialTable(t *testing.T) {
	m := newMachine(t, 8<<20)
	_, err := m.store.Pages("other", 8<<20)
	require.NoError(t, err)
	keys, large := m.open(), Record{Object: yr.NewID(), Size: 1 << 20, Extra: make([]byte, 500)}
	require.ErrorIs(t, keys.Put(1, []byte("small"), &Record{Value: []byte("value")}), yr.StoreFull)

	for n := 0; err == nil; n++ {
		require.Less(t, n*len(large.Extra), 4<<20)
		err = keys.Put(1, fmt.Append(nil, n), &large)
	}
	require.ErrorIs(t, err, yr.StoreFull)
	require.EqualValues(t, 4<<20, keys.Stats().Segments)

	places, err := Open(m.store, "places")
	require.NoError(t, err)
	places.Essential = true
	for n := 0; err == nil; n++ {
		err = places.Put(1, fmt.Append(nil, n), &large)
	}
	require.EqualValues(t, 4<<20, places.Stats().Segments)
	require.NoError(t, m.store.Check())
}
