// Package drain paces the attempts to move an instance or a stream off a node that is being drained.
package drain

import (
	"time"

	"yr/pkg/retry"
)

const minPause, maxPause = time.Second, 30 * time.Second

// Attempts is the history of one move. The zero value has made no attempt.
type Attempts struct {
	Reason string // why the last attempt failed

	failures int
	next     time.Time
}

// Due reports whether the next attempt may begin.
func (a *Attempts) Due(now time.Time) bool { return !now.Before(a.next) }

// MaxPause is how long an attempt may hold calls back. There is a limit because a running call may wait for a later
// one. It grows with each failure, because calls may also just be long.
func (a *Attempts) MaxPause() time.Duration { return retry.Delay(minPause, maxPause, a.failures+1) }

// Postpone records an attempt that has held nothing back, and is repeated soon.
func (a *Attempts) Postpone(now time.Time, reason string) {
	a.Reason, a.next = reason, now.Add(minPause)
}

// Fail records an attempt that has held calls back. They get at least as long before the next one.
func (a *Attempts) Fail(now time.Time, reason string) {
	a.failures++
	a.Reason, a.next = reason, now.Add(a.MaxPause())
}
