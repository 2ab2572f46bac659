package store

import (
	"math/rand/v2"
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func TestASlotWastesAtMostASixteenth(t *testing.T) {
	for size := uint64(minPayload); size < gib/4; size += size/97 + 1 {
		class := classOf(size + Granule)
		require.GreaterOrEqual(t, class.size(), size+Granule)
		require.LessOrEqual(t, class.size(), size+size/16+Granule)
		require.True(t, class != ownFile && class < 1<<(32-classShift))
	}
	require.EqualValues(t, 32*kib+Granule, classOf(32*kib+Granule).size())
}

func TestSmallBlobsArePacked(t *testing.T) {
	d := openDisk(t, DiskOptions{Dir: t.TempDir()})
	count := 50 * d.blockSize / kib
	for k := range count {
		spill(t, d, object(k), noise(1000, k))
	}
	require.Less(t, blocks(t, d.Dir()), count*1200)
}

// Slots are reused and punched beside live ones that share their blocks, and outdated spots are deleted again.
func TestBlobsKeepTheirBytesWhileAFullDiskTurnsOver(t *testing.T) {
	type blob struct {
		spot    Spot
		content string
	}
	scale := os.Getpagesize() / (4 * kib) // a block can be as large as a page
	capacity := uint64(scale) * 256 * kib //nolint:gosec // positive
	d, random := openDisk(t, DiskOptions{Dir: t.TempDir(), Capacity: capacity}), rand.New(rand.NewPCG(1, 1))
	var live []blob
	var deleted Spot
	for k := range uint64(600) {
		content := noise(scale*[]int{600, 1500, 5000, 20_000}[random.IntN(4)], k)
		spot, err := d.Put(t.Context(), object(k), nil, section(content))
		d.Delete(deleted)
		if err == nil {
			live = append(live, blob{spot, content})
		} else {
			code(t, yr.DiskFull, err)
			require.Greater(t, d.Stats().Live, capacity/3)
		}
		if err != nil || k%4 == 3 {
			i := random.IntN(len(live))
			require.True(t, live[i].content == restored(t, d, live[i].spot))
			deleted = live[i].spot
			live = slices.Delete(live, i, i+1)
			d.Delete(deleted)
		}
		require.Equal(t, len(live), d.Stats().Blobs)
		require.LessOrEqual(t, d.Stats().Used, capacity)
		require.NoError(t, d.Check())
	}
}

func TestReadsExceedAFullStoreByAQuarter(t *testing.T) {
	s := New(Options{Capacity: 16 * mib, Headroom: func() (uint64, bool) { return gib, true }})
	defer s.Close(t.Context())
	_, err := s.Pages("other", 16*mib)
	require.NoError(t, err)
	r, err := s.ReserveForRead(Payer{}, 4*mib)
	require.NoError(t, err)
	require.NoError(t, s.Check())
	_, err = s.ReserveForRead(Payer{}, 1)
	code(t, yr.StoreFull, err)
	r.Discard()
	_, err = s.Lease("", object(1), 4*mib, 0)
	code(t, yr.StoreFull, err)
}
