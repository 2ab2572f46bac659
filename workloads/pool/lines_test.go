package pool

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	core "yr/pkg/yr"
)

var errNoRoom = core.E("start", core.ResourceNotEnough, "no room")

func startWith(needs string, try func(context.Context) error) Start {
	return Start{Needs: needs, Timeout: 10 * time.Minute, Placed: time.Second, Try: try, Sleeps: func(context.Context) {}}
}

func TestOnlyTheFirstOfALineLooksForRoomAndAllStartWhenItComes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lines Lines
		var hasRoom atomic.Bool
		var tries [100]atomic.Int64
		var lacking atomic.Int64
		var starts sync.WaitGroup
		for i := range tries {
			starts.Go(func() {
				assert.NoError(t, lines.AwaitRoom(t.Context(), startWith("large", func(ctx context.Context) error {
					tries[i].Add(1)
					lacking.Store(attemptOf(ctx).shortage.lacking.Load())
					if !hasRoom.Load() {
						return errNoRoom
					}
					time.Sleep(time.Minute) // its environment is built
					return nil
				})))
			})
			time.Sleep(time.Millisecond)
		}
		time.Sleep(time.Minute)
		for i := 1; i < len(tries); i++ {
			require.Zero(t, tries[i].Load(), "start %d", i)
		}
		require.EqualValues(t, len(tries), lacking.Load(), "the first asks for nodes for all")
		began := time.Now()
		require.NoError(t, lines.AwaitRoom(t.Context(), startWith("small", func(context.Context) error { return nil })))
		require.Zero(t, time.Since(began), "other needs have another line")
		hasRoom.Store(true)
		starts.Wait()
		require.Less(t, time.Since(began), time.Minute+10*time.Second, "they prepare at the same time")
		require.Empty(t, lines.lines)
	})
}

func TestASleepingStartEndsWithItsContextOrItsTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lines Lines
		var first sync.WaitGroup
		defer first.Wait()
		never := startWith("large", func(context.Context) error { return errNoRoom })
		impatient := never
		impatient.Timeout = time.Minute
		first.Go(func() { assert.ErrorIs(t, lines.AwaitRoom(t.Context(), never), core.ResourceNotEnough) })
		time.Sleep(time.Second)
		began := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.ErrorIs(t, lines.AwaitRoom(ctx, never), core.ScheduleCancelled)
		require.ErrorIs(t, lines.AwaitRoom(t.Context(), impatient), core.ResourceNotEnough)
		require.Equal(t, time.Minute+time.Second, time.Since(began))
	})
}
