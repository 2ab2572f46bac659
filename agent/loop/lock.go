package loop

import (
	"sync"
	"time"
)

// timedMutex is a mutex that sums up for how long it is held and awaited. It protects its own fields.
type timedMutex struct {
	mu            sync.Mutex
	lockedAt      time.Time
	held, awaited time.Duration
	acquisitions  uint64
}

// hot: once per critical section.
func (m *timedMutex) Lock() {
	now := time.Now()
	if !m.mu.TryLock() {
		asked := now
		m.mu.Lock()
		now = time.Now()
		m.awaited += now.Sub(asked)
	} else if now.Before(m.lockedAt) { // another goroutine has had the lock since the clock was read
		now = time.Now()
	}
	m.lockedAt = now
	m.acquisitions++
}

func (m *timedMutex) Unlock() {
	m.held += time.Since(m.lockedAt)
	m.mu.Unlock()
}

// Counters returns the totals of the lock by the names of their metrics.
//
//nolint:gosec // the durations are not negative
func (l *Loop) Counters() map[string]uint64 {
	return map[string]uint64{
		"lock_acquisitions_total": l.mu.acquisitions,
		"lock_held_micros_total":  uint64(l.mu.held.Microseconds()),
		"lock_wait_micros_total":  uint64(l.mu.awaited.Microseconds()),
	}
}
