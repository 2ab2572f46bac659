// Package dispatch says how work is spread over the workers of a pool.
//
// Each worker has a Load of outstanding tasks. Tasks are pipelined just enough to hide the round trip, because no other worker can
// run a task that was sent. Remaining calls wait in a Queue, the most deeply nested first.
//
// It is called under the router's lock and does no I/O.
package dispatch

import "time"

const (
	// Window is how much estimated work a worker is sent ahead of the task that it runs: enough to
	// hide two socket wakes, too little to keep work from others.
	Window = 2 * time.Millisecond
	// MaxQueueDelay is how long a task may keep others waiting behind it in a worker.
	MaxQueueDelay = 20 * time.Millisecond

	// MaxAhead bounds the tasks at one worker whatever they take.
	MaxAhead = 1024
	// packing is the backlog below which waking a second worker is not worth it.
	packing = 300 * time.Microsecond
)

// Load is the tasks at one worker, by the number of their delivery.
type Load[C any] struct {
	Concurrency int    // the worker's concurrency
	Last        uint64 // number of the last delivery

	first   uint64 // number of tasks[0]
	tasks   []task[C]
	array   []task[C]     // of which tasks is a part
	n       int           // the number of outstanding tasks
	backlog time.Duration // their estimated total duration
	since   time.Time     // the estimated start of the oldest task

	// answering is set from Take to Answered. A dependent call that is sent meanwhile must not reset since.
	answering bool
}

type task[C any] struct {
	call     C
	estimate time.Duration
	done     bool
}

// Task is a task at a worker. The call of an instance's constructor is zero.
type Task[C any] struct {
	Number uint64
	Call   C
}

// Len returns the number of outstanding tasks.
func (l *Load[C]) Len() int { return l.n }

// Send adds a task, and returns the number of its delivery.
//
// hot: once per call.
func (l *Load[C]) Send(call C, estimate time.Duration, now time.Time) uint64 {
	l.Last++
	if l.n == 0 && !l.answering {
		l.since = now
	}
	if len(l.tasks) == 0 {
		l.first = l.Last
	}
	if n := len(l.tasks); n == cap(l.tasks) { // reuse the room that completed tasks have left at the front
		if 2*n >= len(l.array) {
			l.array = make([]task[C], 2*n+8)
		}
		moved := append(l.array[:0], l.tasks...)
		clear(l.tasks)
		l.tasks = moved
	}
	l.tasks = append(l.tasks, task[C]{call: call, estimate: estimate})
	l.n++
	l.backlog += estimate
	return l.Last
}

// Take removes a task that was answered, or is not at the worker any more.
//
// hot: once per call.
func (l *Load[C]) Take(number uint64) (call C, ok bool) {
	if number < l.first || number >= l.first+uint64(len(l.tasks)) || l.tasks[number-l.first].done {
		return call, false
	}
	call, l.answering = l.drop(&l.tasks[number-l.first]), true
	k := 0
	for k < len(l.tasks) && l.tasks[k].done {
		k++
	}
	l.first += uint64(k)
	if k == len(l.tasks) {
		l.tasks = l.tasks[:0]
	} else {
		l.tasks = l.tasks[k:]
	}
	return call, true
}

func (l *Load[C]) drop(t *task[C]) C {
	call := t.call
	l.n--
	l.backlog -= t.estimate
	*t = task[C]{done: true}
	return call
}

// After removes everything beyond a delivery, and returns it in order.
func (l *Load[C]) After(number uint64) (list []Task[C]) {
	for i := range l.tasks {
		if t, k := &l.tasks[i], l.first+uint64(i); !t.done && k > number {
			list = append(list, Task[C]{k, l.drop(t)})
		}
	}
	if l.n == 0 {
		l.tasks = l.tasks[:0]
	}
	return list
}

// Tasks returns the outstanding tasks in order.
func (l *Load[C]) Tasks() (list []Task[C]) {
	for i := range l.tasks {
		if t := &l.tasks[i]; !t.done {
			list = append(list, Task[C]{l.first + uint64(i), t.call})
		}
	}
	return list
}

// Current returns the oldest outstanding task, which the worker is presumably running.
//
// hot: once per call that a worker makes.
func (l *Load[C]) Current() (call C) {
	if len(l.tasks) > 0 { // completed tasks are removed from the front
		return l.tasks[0].call
	}
	return call
}

// Begins records that the worker starts or resumes its oldest task.
func (l *Load[C]) Begins(now time.Time) { l.since, l.answering = now, false }

// Answered records a batch of results and returns the average duration of its tasks.
//
// hot: once per chunk of results.
func (l *Load[C]) Answered(tasks int, now time.Time) (each time.Duration) {
	each = now.Sub(l.since) / time.Duration(tasks)
	l.since, l.answering = now, false
	return each
}

// Takes reports whether the worker may get another task. An estimate of 0 means unknown. If other workers exist, no task is queued
// behind a long-running task.
//
// hot: once per call.
func (l *Load[C]) Takes(estimate time.Duration, others bool, now time.Time) bool {
	if l.n < l.Concurrency {
		return true
	}
	if others && now.Sub(l.since) > MaxQueueDelay/2 {
		return false
	}
	return estimate > 0 && l.n < MaxAhead && l.backlog+estimate <= Window*time.Duration(l.Concurrency)
}

// Running returns for how long the oldest task has presumably run.
func (l *Load[C]) Running(now time.Time) time.Duration {
	if l.n == 0 {
		return 0
	}
	return now.Sub(l.since)
}

// Stuck reports whether tasks have waited for too long behind the one that runs.
func (l *Load[C]) Stuck(now time.Time) bool {
	return l.n > l.Concurrency && now.Sub(l.since) > MaxQueueDelay
}

// Average is a moving average of a call's duration, in which a batch counts by its number of calls. The time of a
// small batch is mostly that of waking its worker. If it counted as much as a large one, short calls would look long,
// and would be spread over ever more workers in ever smaller batches.
type Average struct {
	Estimate time.Duration // 0: unknown
	weight   float64
}

// Add takes a batch of calls and their mean duration. The first batch is trusted.
//
// hot: once per batch of results.
func (a *Average) Add(calls int, each time.Duration) {
	const kept = 0.75 // of the weight, with each batch
	each = max(each, 100*time.Nanosecond)
	if a.Estimate == 0 {
		a.Estimate, a.weight = each, float64(calls)/(1-kept)
		return
	}
	a.weight = a.weight*kept + float64(calls)
	a.Estimate += time.Duration(float64(each-a.Estimate) * float64(calls) / a.weight)
}
