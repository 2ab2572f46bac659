package store

import (
	"context"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/quota"
	"yr/pkg/share"
	"yr/pkg/yr"
)

// withSpillDisk gives a store a disk, of which each tenant but the default one may use a half.
func withSpillDisk(t *testing.T, s *Store, capacity uint64) (*Disk, *share.Meter) {
	d := NewDisk(DiskOptions{Dir: t.TempDir(), Capacity: capacity})
	require.NoError(t, d.Open(context.Background()))
	t.Cleanup(func() {
		require.NoError(t, d.Check())
		require.NoError(t, d.Close(context.Background()))
	})
	shares := &share.Shares{ByDefault: func() bool { return true }}
	meter := shares.Meter(quota.Spilled, share.Fixed(int64(capacity))) //nolint:gosec // megabytes
	s.UseDisk(d, meter)
	return d, meter
}

func leaseFile(t *testing.T, s *Store, tenant yr.Tenant, size uint64) Lease {
	file, err := s.NewFile(tenant, size)
	require.NoError(t, err)
	l, err := s.LeaseFile(file, alice)
	require.NoError(t, err)
	return l
}

func TestAFileCountsAgainstTheDiskAndNotAgainstMemory(t *testing.T) {
	x := open(t, Options{Capacity: 4 * mib})
	d, meter := withSpillDisk(t, x.Store, 32*mib)
	l := leaseFile(t, x.Store, "shop", 10*mib)
	first, second := x.put(alice, l, 0, 3*mib), x.put(alice, l, 5*mib, 3*mib)
	x.lease(bob, 4*mib, 0)
	require.EqualValues(t, 10*mib, d.Stats().Used)
	require.EqualValues(t, 6*mib, x.OccupiedBy("shop"))
	names, err := os.ReadDir(d.Dir())
	require.NoError(t, err)
	require.Empty(t, names, "nothing is left after a power failure")

	_, err = x.NewFile("shop", 7*mib)
	require.True(t, share.IsRefusal(err), "%v", err)
	_, err = x.NewFile(yr.DefaultTenant, 21*mib)
	code(t, yr.DiskFull, err)

	x.EndHolder(alice)
	x.Free(first)
	x.tick()
	require.NoError(t, x.Check())
	bytes, err := x.Read(second)
	require.NoError(t, err)
	require.True(t, fill(3*mib) == string(bytes))
	x.Free(second)
	used, _ := meter.Use("shop")
	require.Zero(t, used)
	require.Zero(t, d.Stats().Used)
}

func TestReadingATruncatedFileIsAnError(t *testing.T) {
	x := open(t, Options{Capacity: mib})
	withSpillDisk(t, x.Store, 32*mib)
	l := leaseFile(t, x.Store, "shop", mib)
	p := x.put(alice, l, 0, mib)
	writable, err := x.File(l.Segment, l.Generation, true, alice)
	require.NoError(t, err)
	defer writable.Close()
	require.NoError(t, writable.Truncate(0))
	_, err = x.Read(p)
	require.Equal(t, yr.ObjectNotFound, yr.CodeOf(err))
}

func TestSmallBlobsOfTheDaemonShareAFile(t *testing.T) {
	x := open(t, Options{Capacity: mib})
	d, _ := withSpillDisk(t, x.Store, 32*mib)
	x.lease(bob, mib, 0)
	file, err := x.NewFile("", 100)
	require.NoError(t, err)
	first, err := x.ReserveFile(file, 100)
	require.NoError(t, err)
	second, err := x.Reserve(Payer{}, 100)
	require.NoError(t, err)
	require.Equal(t, first.Place.Segment, second.Place.Segment)
	first.Discard()
	second.Discard()
	require.Zero(t, d.Stats().Used)
}

func TestAFileSurvivesARestart(t *testing.T) {
	kept := parent{}
	before := New(Options{Capacity: mib, Keep: kept.keep, Drop: kept.drop})
	first, _ := withSpillDisk(t, before, 32*mib)
	p := (&rig{Store: before, t: t}).put(alice, leaseFile(t, before, "shop", 2*mib), 0, 2*mib)
	require.NoError(t, before.Close(context.Background()))
	require.NoError(t, first.Close(context.Background()))

	y := open(t, Options{Capacity: mib})
	for name, f := range kept {
		require.NoError(t, y.Adopt(name, f))
	}
	d, _ := withSpillDisk(t, y.Store, 32*mib)
	require.NoError(t, y.Announce(p))
	y.EndRecovery()
	bytes, err := y.Read(p)
	require.NoError(t, err)
	require.True(t, fill(2*mib) == string(bytes))
	require.EqualValues(t, 2*mib, d.Stats().Used)
	y.lease(bob, mib, 0)
}
