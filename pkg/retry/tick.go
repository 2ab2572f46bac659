package retry

import (
	"context"
	"time"
)

// Each timer that fires in an idle process wakes several threads of Go's runtime, which costs more than most periodic
// work. Loops therefore wake at the multiples of their interval on the wall clock, where they share that cost.
// A loop that sends requests from every node to one master should not, because all requests would arrive together.

// UntilTick returns the time until the next multiple of an interval. It is positive, and at most the interval.
func UntilTick(interval time.Duration) time.Duration {
	now := time.Now()
	return now.Truncate(interval).Add(interval).Sub(now)
}

// SleepUntilTick waits for the next multiple of an interval. It returns false if ctx ends first.
// It skips a multiple that is very near. A slewed wall clock could otherwise wake a loop twice for the same one.
func SleepUntilTick(ctx context.Context, interval time.Duration) bool {
	const nearFraction = 100
	delay := UntilTick(interval)
	if delay < interval/nearFraction {
		delay += interval
	}
	return Sleep(ctx, delay)
}
