package loop_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/agent/loop"
)

func TestATimerIsDueOnceAtItsEarliestTime(t *testing.T) {
	var timers loop.Timers[string]
	var early, late, stopped loop.Timer
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	timers.Set(&late, "late", at(5))
	timers.Set(&early, "early", at(9))
	timers.Set(&early, "early", at(2))
	timers.Set(&early, "early", at(7))
	timers.Set(&stopped, "stopped", at(1))
	timers.Stop(&stopped)
	require.Empty(t, timers.TakeDue(at(1)))
	require.Equal(t, []string{"early"}, timers.TakeDue(at(2)))
	require.Equal(t, []string{"late"}, timers.TakeDue(at(10)))
}

func TestTheLockCountsOnlyTheTimeForWhichItIsHeld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := loop.New(loop.Options{})
		l.Do(func() { time.Sleep(3 * time.Millisecond) })
		time.Sleep(time.Second)
		view := l.View()
		time.Sleep(time.Millisecond)
		view.Unlock()
		want := map[string]uint64{"lock_acquisitions_total": 2, "lock_held_micros_total": 4000, "lock_wait_micros_total": 0}
		require.Equal(t, want, l.Counters())
	})
}
