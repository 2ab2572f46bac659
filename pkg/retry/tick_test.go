package retry

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestLoopsThatStartAtDifferentTimesWakeTogether(t *testing.T) {
	const ms = time.Millisecond
	for late, want := range map[time.Duration]time.Duration{0: 1000 * ms, 300 * ms: 1000 * ms, 990 * ms: 1000 * ms, 991 * ms: 2000 * ms} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			time.Sleep(late)
			if !SleepUntilTick(t.Context(), time.Second) || time.Since(start) != want {
				t.Errorf("a loop that started after %v woke after %v, want %v", late, time.Since(start), want)
			}
		})
	}
}
