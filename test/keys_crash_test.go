package test

import (
	"bytes"
	"fmt"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/sdk/go/datasystem"
	"yr/test/harness"
)

// TestKeysOutliveTheDaemon kills the daemon's process while a program writes keys:
// whatever was answered is there afterwards.
func TestKeysOutliveTheDaemon(t *testing.T) {
	t.Parallel()
	c := harness.Start(t)
	client, err := datasystem.Dial(t.Context(), datasystem.Options{Socket: c.Session.Socket})
	require.NoError(t, err)
	defer client.Close()

	large := func(i int) []byte { return bytes.Repeat(fmt.Appendf(nil, "%08d", i), 64<<10) }
	var pairs []datasystem.Pair
	for i := range 2000 {
		pairs = append(pairs, datasystem.Pair{Key: fmt.Sprint("small-", i), Value: fmt.Appendf(nil, "value %d", i)})
	}
	for i := range 40 {
		pairs = append(pairs, datasystem.Pair{Key: fmt.Sprint("large-", i), Value: large(i)})
	}
	require.NoError(t, client.SetMany(t.Context(), pairs))
	names := make([]string, len(pairs))
	for i, p := range pairs {
		names[i] = p.Key
	}

	var written atomic.Int64 // the last write that was answered
	end, ended := make(chan struct{}), make(chan error, 1)
	go func() {
		for n := int64(1); ; n++ {
			select {
			case <-end:
				ended <- nil
				return
			default:
			}
			if err := client.Set(t.Context(), "counter", fmt.Appendf(nil, "%d", n)); err != nil {
				ended <- err
				return
			}
			written.Store(n)
		}
	}()
	for range 3 {
		child := c.Child()
		require.NoError(t, syscall.Kill(child, syscall.SIGKILL))
		c.Restarted(child)
		before := written.Load()
		value, err := client.Get(t.Context(), "counter")
		require.NoError(t, err)
		var got int64
		_, err = fmt.Sscan(string(value), &got)
		require.NoError(t, err)
		require.GreaterOrEqual(t, got, before)
		require.Eventually(t, func() bool { return written.Load() > before }, harness.Patience, time.Millisecond, "the writer goes on")

		found, err := client.GetMany(t.Context(), names)
		require.NoError(t, err)
		for i := range found {
			require.NoError(t, found[i].Err, names[i])
			require.True(t, bytes.Equal(pairs[i].Value, found[i].Bytes()), names[i])
		}
		found.Release()
	}
	close(end)
	require.NoError(t, <-ended)
	require.NoError(t, client.Delete(t.Context(), names...))
	require.NoError(t, client.Delete(t.Context(), "counter"))
}
