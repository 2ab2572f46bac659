package loop

import (
	"math"
	"time"

	"yr/agent/internal/minheap"
)

// Never is the delay of something that needs no tick.
const Never time.Duration = math.MaxInt64

// Timer is the entry of one value in Timers. The zero value is not set.
type Timer = minheap.Handle

// Timers tells an owner which of its values need a tick, so that it does not visit the others.
type Timers[T any] struct {
	heap   minheap.Heap[timed[T]]
	origin time.Time // of the keys
}

type timed[T any] struct {
	value T
	timer *Timer
}

// Set makes a value due no later than at the given time. An earlier time stays, because that costs nothing.
func (t *Timers[T]) Set(timer *Timer, value T, at time.Time) {
	if t.heap.Len() == 0 {
		t.origin = at
	}
	key := minheap.Key{Major: int64(at.Sub(t.origin))}
	if old, found := t.heap.KeyOf(timer); !found || key.Less(old) {
		t.heap.Set(timer, timed[T]{value, timer}, key)
	}
}

// Stop removes a timer, if it is set.
func (t *Timers[T]) Stop(timer *Timer) { t.heap.Remove(timer) }

// DueBy reports whether a value is due at the given time.
func (t *Timers[T]) DueBy(at time.Time) bool {
	if t.heap.Len() == 0 {
		return false
	}
	_, key := t.heap.First()
	return key.Major <= int64(at.Sub(t.origin))
}

// TakeDue removes and returns the values that are due.
func (t *Timers[T]) TakeDue(now time.Time) (due []T) {
	for t.DueBy(now) {
		first, _ := t.heap.First()
		t.heap.Remove(first.timer)
		due = append(due, first.value)
	}
	return due
}
