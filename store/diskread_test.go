package store

import (
	"io"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func TestADeletedBlobStaysReadableUntilItsLastPinEnds(t *testing.T) {
	d, want := openDisk(t, DiskOptions{Dir: t.TempDir()}), noise(2*diskPiece+1, 1)
	spot := spill(t, d, yr.NewID(), want)
	first, second := d.Pin(spot), d.Pin(spot)
	d.Delete(spot)
	first()
	d.swept(t)

	f, err := d.Section(t.Context(), spot)
	require.NoError(t, err)
	defer f.Close()
	got, err := io.ReadAll(io.NewSectionReader(f, int64(spot.Offset), int64(len(want))))
	require.NoError(t, err)
	require.True(t, want == string(got))
	second()
	require.Zero(t, d.swept(t).Used)
}

func TestADamagedBlobIsNotOpenedForSending(t *testing.T) {
	d := openDisk(t, DiskOptions{Dir: t.TempDir()})
	spot := spill(t, d, yr.NewID(), "right")
	f, err := os.OpenFile(d.path(spot.File), os.O_WRONLY, 0)
	require.NoError(t, err)
	defer f.Close()
	_, err = f.WriteAt([]byte("wrong"), int64(spot.Offset))
	require.NoError(t, err)
	_, err = d.Section(t.Context(), spot)
	require.ErrorIs(t, err, ErrCorrupt)
	_, err = f.WriteAt([]byte("right"), int64(spot.Offset))
	require.NoError(t, err)
}
