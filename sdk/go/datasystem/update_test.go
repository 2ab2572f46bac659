package datasystem_test

import (
	"errors"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"yr/pkg/yr"
	"yr/sdk/go/datasystem"
	"yr/test/harness"
)

func TestUpdates(t *testing.T) {
	cluster := harness.Start(t)
	c, ctx := connect(t, cluster, ""), t.Context()

	t.Run("a lock is taken, renewed and released", func(t *testing.T) {
		applied := func(ok bool, err error) bool {
			require.NoError(t, err)
			return ok
		}
		me, other := value(4096, 'a'), []byte("b")
		require.True(t, applied(c.SetIfAbsent(ctx, "lock", me)))
		require.False(t, applied(c.SetIfAbsent(ctx, "lock", other)))
		require.True(t, applied(c.CompareAndSet(ctx, "lock", me, me, datasystem.TTL(time.Hour))))
		left, err := c.TimeToLive(ctx, "lock")
		require.NoError(t, err)
		require.InDelta(t, 55, left.Minutes(), 5)
		require.False(t, applied(c.CompareAndSet(ctx, "lock", other, nil)))
		require.True(t, applied(c.CompareAndSet(ctx, "lock", me, nil)))
		_, err = c.TimeToLive(ctx, "lock")
		require.ErrorIs(t, err, datasystem.ErrNotFound)
	})

	t.Run("bad arguments are refused", func(t *testing.T) {
		for _, bad := range [][]byte{nil, {}, value(4097, 'a')} {
			_, err := c.SetIfAbsent(ctx, "bad", bad)
			require.Equal(t, yr.ParamInvalid, yr.CodeOf(err))
		}
		for _, option := range []datasystem.SetOption{datasystem.Seal(), datasystem.Mode(9)} {
			_, err := c.Increment(ctx, "bad", 1, option)
			require.Equal(t, yr.ParamInvalid, yr.CodeOf(err))
		}
	})

	t.Run("a crash of the daemon repeats no increment", func(t *testing.T) {
		const writers, each = 8, 25
		daemon, durable := cluster.Child(), datasystem.Mode(datasystem.WriteThrough)
		var acknowledged atomic.Int64
		var group errgroup.Group
		for range writers {
			group.Go(func() error {
				for range each {
					_, err := c.Increment(ctx, "counter", 1, durable)
					if err == nil && acknowledged.Add(1) == each {
						err = syscall.Kill(daemon, syscall.SIGKILL)
					}
					if err != nil && !errors.Is(err, datasystem.ErrOutcomeUnknown) {
						return err
					}
				}
				return nil
			})
		}
		require.NoError(t, group.Wait())
		cluster.Restarted(daemon)
		sum, err := c.Increment(ctx, "counter", 0, durable)
		require.NoError(t, err)
		require.GreaterOrEqual(t, sum, acknowledged.Load())
		require.LessOrEqual(t, sum, int64(writers*each))
	})
}
