package dispatch

import "time"

// Worker is a worker of a pool.
type Worker[C any] interface {
	comparable
	// Open reports whether it may be sent tasks at all.
	Open() bool
	Load() *Load[C]
}

// Pick chooses the worker for a call, or returns zero. It prefers the previous worker while its backlog is short, which saves a
// wakeup. Next comes an idle worker, and then the available worker with the least backlog.
//
// hot: once per call.
func Pick[C any, W Worker[C]](workers []W, last W, estimate time.Duration, now time.Time) (best W) {
	if last != best && last.Open() && estimate > 0 {
		if l := last.Load(); l.backlog+estimate <= packing && l.Takes(estimate, true, now) {
			return last
		}
	}
	var least *Load[C]
	for _, w := range workers {
		if !w.Open() {
			continue
		}
		if l := w.Load(); l.Takes(estimate, true, now) && (least == nil || l.backlog < least.backlog) {
			best, least = w, l
		}
	}
	return best
}

// maxStarting is how many workers of one pool may be starting at once.
const maxStarting = 100

// Wanted returns how many workers should be starting for the queued calls. For short calls, the pool grows by one worker at a time.
func Wanted(queued, capacity int, estimate time.Duration) int {
	if estimate > 0 && estimate < Window {
		return 1
	}
	return min((queued+capacity-1)/capacity, maxStarting)
}
