package space

import (
	"context"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"yr/pkg/disk"
	"yr/pkg/yr"
)

const mib, gib = 1 << 20, 1 << 30

func open(t *testing.T, o Options) *Disk {
	d := New(o)
	require.NoError(t, d.Open(t.Context()))
	t.Cleanup(func() { _ = d.Close(t.Context()) })
	return d
}

func smallDisk(t *testing.T) string {
	dir := t.TempDir()
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "size=48m"); err != nil {
		t.Skip("mounting a small disk needs root")
	}
	t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
	return dir
}

func fill(t *testing.T, dir string) (filler string) {
	f, err := os.CreateTemp(dir, "filler")
	require.NoError(t, err)
	defer f.Close()
	for chunk := make([]byte, mib); err == nil; {
		_, err = f.Write(chunk)
	}
	require.True(t, IsExhausted(err))
	return f.Name()
}

func TestWhichWritersStop(t *testing.T) {
	for _, row := range []struct {
		name                 string
		free, total, reserve int64
		files, records       bool
	}{
		{"a laptop at 99 %", 10 * gib, 1000 * gib, Automatic, true, true},
		{"files stop first", 767 * mib, 1000 * gib, Automatic, false, true},
		{"then records", 511 * mib, 1000 * gib, Automatic, false, false},
		{"a small disk keeps a quarter", 76 * mib, 300 * mib, Automatic, false, true},
		{"a small disk is full", 74 * mib, 300 * mib, Automatic, false, false},
		{"a configured reserve", 10 * gib, 1000 * gib, 20 * gib, false, false},
		{"no reserve", 0, gib, 0, true, true},
		{"a file system without a size", 0, 0, gib, true, true},
	} {
		t.Run(row.name, func(t *testing.T) {
			d := open(t, Options{Reserve: row.reserve, Measure: func() (int64, int64) { return row.free, row.total }})
			require.Equal(t, row.records, d.Fits(1))
			require.Equal(t, row.files, d.AdmitFiles(1) == nil)
			require.Equal(t, row.files, !d.Low())
		})
	}
}

func TestAFastWriterStopsAtTheReserveAndContinuesAtOnce(t *testing.T) {
	var used atomic.Int64
	d := open(t, Options{Reserve: 100 * mib, Measure: func() (int64, int64) { return gib - used.Load(), gib }})
	for d.Fits(1000) {
		used.Add(3000)
	}
	require.InDelta(t, 100*mib, gib-used.Load(), 3*measureBytes)
	used.Store(0)
	require.True(t, d.Fits(1000))
}

func TestGuardStopsAWriterAndNamesTheLargestParts(t *testing.T) {
	dir := smallDisk(t)
	images := filepath.Join(dir, "images")
	require.NoError(t, os.Mkdir(images, 0o700))
	d := open(t, Options{Node: "m1", Dir: dir, Reserve: Automatic, Parts: map[string]string{"images": images, "logs": "."}})
	require.Nil(t, d.For("."), "it is on another disk")
	err := d.Guard(t.Context(), func(ctx context.Context) error {
		require.NoError(t, os.WriteFile(images+"/a", nil, 0o600))
		require.NoError(t, os.Link(images+"/a", images+"/b"))
		require.NoError(t, os.WriteFile(images+"/a", make([]byte, 32*mib), 0o600))
		<-ctx.Done()
		return ctx.Err()
	})
	require.ErrorIs(t, err, yr.DiskFull)
	require.ErrorContains(t, err, dir+" on node m1")
	require.Equal(t, []yr.DiskPart{{Kind: "images", Bytes: 32 * mib}}, d.walk(t.Context()))
}

func TestTheBallastIsReleasedInStepsAndComesBack(t *testing.T) {
	dir := smallDisk(t)
	d := New(Options{Dir: dir, Ballast: true})
	d.maintain()
	require.EqualValues(t, 6*mib, ballastSize(dir))
	first := fill(t, dir)
	d.maintain()
	require.EqualValues(t, 4*mib, d.Status().Free)

	fill(t, dir)
	d.maintain()
	require.Zero(t, d.Status().Free, "a program that keeps writing does not get the rest")
	require.True(t, d.Release())
	free, _ := disk.Space(dir)
	require.EqualValues(t, 2*mib, free)
	require.False(t, d.Release())

	require.NoError(t, os.Remove(first))
	d.maintain()
	require.EqualValues(t, 6*mib, ballastSize(dir))
}

func TestAGrowingFileCanGrowOnAFullDisk(t *testing.T) {
	dir := smallDisk(t)
	f, err := os.Create(filepath.Join(dir, "db"))
	require.NoError(t, err)
	defer f.Close()
	_, err = f.Write(make([]byte, 8192))
	require.NoError(t, err)
	require.NoError(t, f.Truncate(16*mib))
	allocateAhead(f.Name())
	fill(t, dir)
	_, err = f.Write(make([]byte, 15*mib))
	require.NoError(t, err)
}
