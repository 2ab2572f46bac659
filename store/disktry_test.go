package store

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"yr/pkg/yr"
)

func TestAReadWithoutWaitingIsVerifiedAndKeepsNoDeletedFileOpen(t *testing.T) {
	d := openDisk(t, DiskOptions{Dir: t.TempDir()})
	spot, got := spill(t, d, yr.NewID(), "right"), make([]byte, 5)
	f, err := os.OpenFile(d.path(spot.File), os.O_RDWR, 0)
	require.NoError(t, err)
	defer f.Close()
	if _, err := unix.Preadv2(int(f.Fd()), [][]byte{got}, 0, unix.RWF_NOWAIT); err != nil {
		t.Skip("this file system cannot read without waiting:", err)
	}
	descriptors := countFds(t)
	restored(t, d, spot)
	require.True(t, d.TryGet(spot, got))
	require.Equal(t, "right", string(got))

	_, err = f.WriteAt([]byte("wrong"), int64(spot.Offset))
	require.NoError(t, err)
	require.False(t, d.TryGet(spot, got))
	d.Delete(spot)
	d.swept(t)
	require.LessOrEqual(t, countFds(t), descriptors)
}
