package home

import (
	"time"

	"yr/workloads/pool"
	"yr/workloads/tasks"
)

// shareTime is how much work a worker is handed at once.
const shareTime = 10 * time.Millisecond

// dispatch hands what is ready to idle workers, and says how many more are wanted.
func (h *Home) dispatch(q *queue) {
	want := pool.Want{Idle: keepIdle, LastIdle: keepLastIdle}
	if h.isPaused(q) {
		q.obstacle.Store("its function is paused until `yr tasks resume`")
	} else if h.projects[q.f.Project].Deleted == 0 {
		for _, w := range q.pool.Ready {
			if w.Running() == 0 && h.free(q) > 0 && h.fill(q) {
				h.hand(w)
			}
		}
		want.Start, want.Waits = h.lacking(q)
	}
	q.pool.Reconcile(time.Now(), want)
	if len(q.pool.Ready)+len(q.pool.Starting)+h.busy[q.limit] == 0 && !h.fill(q) {
		q.head = nil
		delete(h.active, q)
	}
}

func (h *Home) free(q *queue) int { return q.f.Policy.Concurrency - h.busy[q.limit] }

// lacking is how many workers a queue starts, and whether work waits for one.
func (h *Home) lacking(q *queue) (start int, waits bool) {
	switch {
	case !h.fill(q):
		return 0, false
	case h.free(q) <= 0:
		q.obstacle.Store("as many run as the function's concurrency allows")
		return 0, false
	case q.pool.Failure != nil:
		q.obstacle.Store("no further worker can be started: " + q.pool.Failure.Error())
	default:
		q.obstacle.Store("a worker is being started")
	}
	// The workers double, so that a function which cannot be loaded costs one.
	start = min(h.free(q), (len(q.head)+q.share-1)/q.share, max(1, len(q.pool.Ready)))
	for _, w := range q.pool.Starting {
		if w.found == nil {
			start--
		}
	}
	return max(0, start), true
}

// hand records attempts, and then gives them to a worker.
func (h *Home) hand(w *worker) {
	q := w.q
	var next []*tasks.Invocation
	for _, v := range h.first(q, q.share) {
		if v.MustStop(&q.f.Policy, h.now) != "" {
			h.change(v, timePasses)
		} else {
			next, w.handed = append(next, v), append(w.handed, v.ID)
		}
	}
	if len(next) == 0 {
		return
	}
	h.busy[q.limit]++
	w.Begin()
	h.reserve()
	h.put(workerPrefix+w.id, encode(w.handed)) // first: it is how the next home finds them
	work := make([]Work, len(next))
	for i, v := range next {
		v = h.change(v, func(v *tasks.Invocation) { v.Hand(&q.f.Policy, w.id, h.now) })
		work[i] = h.workOf(v, &q.f.Policy)
	}
	h.then(func() { w.call(len(work), func() ([]News, error) { return w.host.Run(w.Life, work) }) })
}

// learn sets the share by how long the last one took. Attempts go one by one where a loss is final, or where each is timed.
func (q *queue) learn(count int, took time.Duration) {
	if p := &q.f.Policy; p.Crashes > 0 && p.Timeout == 0 {
		q.share = max(1, min(count*int(shareTime)/int(took+1), 2*max(count, q.share/2), tasks.MaxBatch))
	}
}
