package loop_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/agent/loop"
)

func TestTicksPauseUntilSomethingChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := loop.New(loop.Options{})
		defer l.Close()
		tick := func(work func()) time.Duration {
			return l.Tick(func() time.Duration {
				l.TickWhileChanging(loop.TickBusy)
				work()
				return loop.TickIdle
			})
		}
		nothing := func() {}
		for range 2 {
			require.Equal(t, loop.TickBusy, tick(l.KeepPace))
			require.Equal(t, loop.TickIdle, tick(nothing))
			l.View().Unlock()
			require.Equal(t, loop.TickIdle, tick(nothing), "neither a tick nor a reader is a change")
			require.Empty(t, l.Woken())

			l.Do(nothing)
			require.Len(t, l.Woken(), 1, "the first change ends the pause")
			<-l.Woken()
			require.Equal(t, loop.TickBusy, tick(nothing))

			l.Do(nothing)
			require.Empty(t, l.Woken(), "later changes wait for the next tick")
			require.Equal(t, loop.TickBusy, tick(nothing))
		}
	})
}
