package store

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func TestPoisonOverwritesExactlyTheFreedBlob(t *testing.T) {
	t.Setenv(PoisonVariable, "1")
	x, session := open(t, Options{Capacity: 4 * mib}), yr.NewID()
	slab := x.lease(session, mib, 0)
	blob := yr.Place{Segment: slab.Segment, Generation: slab.Generation, Offset: Granule, Length: 300*kib + 1}
	require.NoError(t, x.Publish(session, blob))
	file, _, err := x.Section(blob)
	require.NoError(t, err)
	defer file.Close()
	x.Free(blob)

	want := slices.Concat(make([]byte, Granule), slices.Repeat([]byte{poisonByte}, 300*kib+1), []byte{0})
	got := make([]byte, len(want))
	_, err = file.ReadAt(got, 0)
	require.NoError(t, err)
	require.True(t, slices.Equal(want, got))
}
