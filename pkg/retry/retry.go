// Package retry computes the delays between attempts, and sleeps until a context ends.
//
//	backoff := retry.Backoff{Min: 10 * time.Millisecond, Max: time.Second}
//	for connect() != nil {
//		if !backoff.Sleep(ctx) {
//			return ctx.Err()
//		}
//	}
package retry

import (
	"context"
	"math/rand/v2"
	"time"
)

// Backoff is a sequence of delays that doubles from Min up to Max. It is not safe for concurrent use.
type Backoff struct {
	Min, Max time.Duration
	failures int
}

// Next counts a failure and returns the delay before the next attempt, with jitter.
func (b *Backoff) Next() time.Duration {
	b.failures++
	return Jitter(Delay(b.Min, b.Max, b.failures))
}

// Sleep waits for the next delay. It returns false if ctx ends first.
func (b *Backoff) Sleep(ctx context.Context) bool { return Sleep(ctx, b.Next()) }

// Failures returns the number of delays taken since the last Reset.
func (b *Backoff) Failures() int { return b.failures }

// Reset starts the sequence again at Min.
func (b *Backoff) Reset() { b.failures = 0 }

// Delay returns first after one failure, and doubles it for each further failure, up to limit.
// It has no jitter, so state machines that must be deterministic can use it.
func Delay(first, limit time.Duration, failures int) time.Duration {
	doublings := max(failures-1, 0)
	if first > limit>>doublings {
		return limit
	}
	return first << doublings
}

// Jitter shortens d by a random amount of up to a quarter, so that clients that failed together do not retry together.
func Jitter(d time.Duration) time.Duration {
	return d - rand.N(max(d/4, 1)) //nolint:gosec // jitter is not a secret
}

// Sleep waits for d. It returns false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return ctx.Err() == nil
	case <-ctx.Done():
		return false
	}
}
