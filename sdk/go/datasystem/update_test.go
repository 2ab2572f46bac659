package datasystem_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"yr/pkg/yr"
	"yr/sdk/go/datasystem"
	"yr/test/harness"
	"yr/test/harness/fault"
)

func TestUpdates(t *testing.T) {
	cluster := harness.Start(t)
	ctx := t.Context()
	c, err := datasystem.Dial(ctx, datasystem.Options{Socket: cluster.Session.Socket, Edition: "0.5"})
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close() })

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

	t.Run("updates are durable unless a mode is given", func(t *testing.T) {
		for key, options := range map[string][]datasystem.SetOption{
			"WRITE_THROUGH_L2_CACHE": {datasystem.TTL(time.Hour)},
			"NONE_L2_CACHE":          {datasystem.Mode(datasystem.MemoryOnly)},
			"NONE_L2_CACHE_EVICT":    {datasystem.Mode(datasystem.Cache)},
			"REPLICATED":             {datasystem.Mode(datasystem.Replicated)},
		} {
			_, err := c.Increment(ctx, key, 1, options...)
			require.NoError(t, err)
			stats, err := c.Stat(ctx, key)
			require.NoError(t, err)
			require.Equal(t, key, stats[0].Mode.String())
		}
	})

	t.Run("the count is exact after a crash of the daemon", func(t *testing.T) {
		const writers, each = 8, 25
		daemon := cluster.Child()
		var group errgroup.Group
		for range writers {
			group.Go(func() error {
				for range each {
					sum, err := c.Increment(ctx, "counter", 1)
					if sum == each {
						err = syscall.Kill(daemon, syscall.SIGKILL)
					}
					if err != nil {
						return err
					}
				}
				return nil
			})
		}
		require.NoError(t, group.Wait())
		cluster.Restarted(daemon)
		sum, err := c.Increment(ctx, "counter", 0)
		require.NoError(t, err)
		require.EqualValues(t, writers*each, sum)
	})

	t.Run("a conditional write has its result after a crash of the daemon", func(t *testing.T) {
		const writers, each = 8, 25
		daemon := cluster.Child()
		var group errgroup.Group
		var begun atomic.Int64
		for writer := range writers {
			group.Go(func() error {
				var before []byte
				for step := range byte(each) {
					applied, err := c.CompareAndSet(ctx, fmt.Sprint("writer:", writer), before, []byte{step})
					if step == 0 && begun.Add(1) == writers {
						err = syscall.Kill(daemon, syscall.SIGKILL)
					}
					if err != nil {
						return err
					}
					assert.True(t, applied, "step %d of writer %d", step, writer)
					before = []byte{step}
				}
				return nil
			})
		}
		require.NoError(t, group.Wait())
		cluster.Restarted(daemon)
	})

	t.Run("holders of a lock take turns, and their fences grow", func(t *testing.T) {
		var last atomic.Uint64
		var group errgroup.Group
		for range 8 {
			group.Go(func() error {
				lock, err := c.Lock(ctx, "turns", time.Hour, time.Minute)
				if err != nil {
					return err
				}
				assert.Less(t, last.Swap(lock.Fence()), lock.Fence())
				_, err = c.Lock(ctx, "turns", time.Hour, 0)
				assert.ErrorIs(t, err, datasystem.ErrLockTaken)
				assert.Equal(t, lock.Fence(), last.Load())
				return lock.Release()
			})
		}
		require.NoError(t, group.Wait())
	})

	t.Run("a lock renews itself until its key is deleted", func(t *testing.T) {
		lock, err := c.Lock(ctx, "renewed", 9*time.Second, 0)
		require.NoError(t, err)
		require.Eventually(t, func() bool {
			stats, err := c.Stat(ctx, "renewed")
			return err == nil && stats[0].Version > lock.Fence()
		}, time.Minute, 20*time.Millisecond)
		require.NoError(t, c.Delete(ctx, "renewed"))
		require.ErrorIs(t, lock.Release(), datasystem.ErrLockLost)
		require.NoError(t, lock.Release())
	})

	t.Run("a paused daemon costs a lock, and leaves updates to retry", func(t *testing.T) {
		daemon := cluster.Child()
		require.NoError(t, c.Set(ctx, "swapped", []byte("a")))
		lock, err := c.Lock(ctx, "paused", time.Second, time.Minute)
		require.NoError(t, err)
		require.NoError(t, fault.Pause(daemon))
		defer func() { _ = syscall.Kill(daemon, syscall.SIGCONT) }()
		<-lock.Context().Done()
		require.ErrorIs(t, context.Cause(lock.Context()), datasystem.ErrLockLost)
		require.ErrorIs(t, lock.Release(), datasystem.ErrLockLost)

		brief, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		_, err = c.Increment(brief, "pending", 5)
		var pending *datasystem.PendingIncrementError
		require.ErrorAs(t, err, &pending)
		brief, cancel = context.WithTimeout(ctx, time.Second)
		defer cancel()
		_, err = c.CompareAndSet(brief, "swapped", []byte("a"), []byte("b"))
		var write *datasystem.PendingWriteError
		require.ErrorAs(t, err, &write)
		require.NoError(t, syscall.Kill(daemon, syscall.SIGCONT))
		for range 2 {
			sum, err := pending.Retry(ctx)
			require.NoError(t, err)
			require.EqualValues(t, 5, sum)
			applied, err := write.Retry(ctx)
			require.NoError(t, err)
			require.True(t, applied)
		}
	})
}
