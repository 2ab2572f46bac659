package spool

import (
	"bytes"
	"crypto/rand"
	"io"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/space"
	"yr/pkg/yr"
)

var shop = yr.URN{Tenant: "a", Name: "shop"}

func TestBytesKeepTheirOrderAndLeaveNothingBehind(t *testing.T) {
	s := New(t.TempDir(), nil)
	b := s.NewBuffer(shop, 1<<20)
	var sent, got bytes.Buffer
	for range 2 {
		for _, size := range []int{1, 100, inMemory / 2, inMemory, 3, 5 * inMemory, 0} {
			part := make([]byte, size)
			_, _ = rand.Read(part)
			sent.Write(part)
			require.NoError(t, b.Append(part))
			_, err := io.CopyN(&got, b, int64(size/2))
			require.NoError(t, err)
		}
		require.ErrorIs(t, b.Append(make([]byte, 1<<20)), ErrTooLarge)
		_, err := got.ReadFrom(b)
		require.NoError(t, err)
	}
	require.Equal(t, sent.Bytes(), got.Bytes())
	require.NoError(t, b.Append(sent.Bytes()))
	names, _ := os.ReadDir(s.dir)
	require.Empty(t, names)
	b.Close()
	require.False(t, s.InUse() || s.disk.inUse())
	_, err := b.Read(make([]byte, 1))
	require.ErrorIs(t, err, os.ErrClosed)
}

func TestNoServiceOrTenantTakesAllOfALimit(t *testing.T) {
	fixed := func(n int64) func(int64) int64 { return func(int64) int64 { return n } }
	for name, limits := range map[string]struct{ memory, disk, files int64 }{
		"memory": {4 * inMemory, 0, 0}, "disk": {0, 4 * inMemory, 100}, "files": {0, maxDisk, 4},
	} {
		t.Run(name, func(t *testing.T) {
			s := New(t.TempDir(), nil)
			s.memory.capacity, s.disk.capacity, s.files.capacity = fixed(limits.memory), fixed(limits.disk), fixed(limits.files)
			fits := func(tenant yr.Tenant, service string) bool {
				b := s.NewBuffer(yr.URN{Tenant: tenant, Name: service}, MaxBody)
				t.Cleanup(b.Close)
				return b.Append(make([]byte, inMemory)) == nil
			}
			require.True(t, fits("a", "one"))
			require.False(t, fits("a", "one"), "a service has a quarter")
			require.True(t, fits("a", "two"))
			require.False(t, fits("a", "three"), "a tenant has half")
			require.True(t, fits("b", "one") && fits("c", "one"))
			require.False(t, fits("d", "one"), "the node is full")
		})
	}
}

func TestBuffersLeaveTheDisksReserve(t *testing.T) {
	free := space.New(space.Options{Reserve: 2 << 20, Measure: func() (int64, int64) { return 11 << 20, 1 << 30 }})
	free.Measure()
	b := New(t.TempDir(), free).NewBuffer(shop, MaxBody)
	defer b.Close()
	require.ErrorContains(t, b.Append(make([]byte, 1<<20+1)), "the service have reached their limit of 1048576 bytes")
	require.NoError(t, b.Append(make([]byte, 1<<20)))
}
