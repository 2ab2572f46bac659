package retry

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestLoopsThatStartAtDifferentTimesWakeTogether(t *testing.T) {
	for _, late := range []time.Duration{0, 1, 300 * time.Millisecond, time.Second - 1} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			time.Sleep(late)
			if !SleepUntilTick(t.Context(), time.Second) || time.Since(start) != time.Second {
				t.Errorf("a loop that started after %v woke after %v, want 1s", late, time.Since(start))
			}
		})
	}
}
