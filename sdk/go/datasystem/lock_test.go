package datasystem

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/suspend"
	"yr/test/harness"
)

func TestALockCountsASuspensionOfTheMachine(t *testing.T) {
	var total atomic.Int64
	suspended = func(time.Time) time.Duration { return time.Duration(total.Load()) }
	t.Cleanup(func() { suspended = suspend.Total })
	c, err := Dial(t.Context(), Options{Socket: harness.Start(t).Session.Socket})
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close() })
	asked, err := c.Lock(t.Context(), "asked", time.Hour, time.Minute)
	require.NoError(t, err)
	watched, err := c.Lock(t.Context(), "watched", time.Hour, time.Minute)
	require.NoError(t, err)

	total.Add(int64(10 * time.Minute))
	require.True(t, asked.Held())
	total.Add(int64(50 * time.Minute))
	require.False(t, asked.Held())
	<-watched.Context().Done()
	require.ErrorIs(t, context.Cause(watched.Context()), ErrLockLost)
	require.ErrorIs(t, asked.Release(), ErrLockLost)
	require.ErrorIs(t, watched.Release(), ErrLockLost)
}
