package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func TestPrivateSegmentsAreNeitherSharedNorPredictable(t *testing.T) {
	s := New(Options{Capacity: 64 * mib, RandomNames: true})
	require.NoError(t, s.Open(t.Context()))
	defer s.Close(t.Context())
	seen := map[uint32]bool{}
	fresh := func(numbers ...uint32) {
		for _, n := range numbers {
			require.False(t, seen[n] || seen[n-1], "%d repeats or follows an earlier number", n)
			seen[n] = true
		}
	}
	earlier := yr.NewID()
	used, err := s.Lease("", earlier, 100, 0)
	require.NoError(t, err)
	s.EndHolder(earlier)
	fresh(0, used.Segment)
	s.MakePrivate()
	for range 3 {
		session := yr.NewID()
		lease, err := s.Lease("", session, 100, 0)
		require.NoError(t, err)
		s.EndHolder(session)
		blob, err := s.Reserve(Payer{}, 100)
		require.NoError(t, err)
		require.NoError(t, blob.Publish())
		fresh(lease.Segment, lease.Generation, blob.Place.Segment, blob.Place.Generation)
		_, err = s.File(blob.Place.Segment, lease.Generation, false, session)
		require.Error(t, err)
	}
	require.NoError(t, s.Check())
}

func TestSmallBlobsOfManySessionsFitAPrivateStore(t *testing.T) {
	s := New(Options{Capacity: 64 * mib, Private: true})
	require.NoError(t, s.Open(t.Context()))
	defer s.Close(t.Context())
	for range 16 {
		_, err := s.Lease("", yr.NewID(), 100*kib, MaxSlab)
		require.NoError(t, err)
	}
	large, err := s.Lease("", yr.NewID(), 32*mib, 0)
	require.NoError(t, err)
	require.EqualValues(t, 32*mib, large.Size)
}
