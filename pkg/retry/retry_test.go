package retry

import (
	"context"
	"math"
	"testing"
	"testing/synctest"
	"time"
)

func TestDelayDoublesUpToTheLimit(t *testing.T) {
	for failures, want := range map[int]time.Duration{0: 1, 1: 1, 2: 2, 4: 8, 5: 10, 64: 10, math.MaxInt: 10} {
		if got := Delay(1, 10, failures); got != want {
			t.Errorf("after %d failures: got %v, want %v", failures, got, want)
		}
	}
}

func TestBackoffHasJitterAndResets(t *testing.T) {
	backoff := Backoff{Min: time.Second, Max: 3 * time.Second}
	distinct := map[time.Duration]bool{}
	for range 100 {
		for _, limit := range []time.Duration{time.Second, 2 * time.Second, 3 * time.Second, 3 * time.Second} {
			got := backoff.Next()
			if got > limit || got < limit*3/4 {
				t.Fatalf("delay %d: got %v, want %v to %v", backoff.Failures(), got, limit*3/4, limit)
			}
			distinct[got] = true
		}
		backoff.Reset()
	}
	if len(distinct) < 100 {
		t.Errorf("only %d of 400 delays differ", len(distinct))
	}
}

func TestSleepEndsWithTheContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		start := time.Now()
		if !Sleep(ctx, time.Second) || time.Since(start) != time.Second {
			t.Errorf("a sleep of 1s failed or took %v", time.Since(start))
		}
		if Sleep(ctx, time.Hour) || time.Since(start) != time.Minute {
			t.Errorf("a sleep past the deadline succeeded or ended at %v", time.Since(start))
		}
		if Sleep(ctx, Jitter(0)) {
			t.Error("a sleep succeeded after the context ended")
		}
	})
}
