package home

import (
	"time"

	"yr/workloads/tasks"
)

// shareTime is how much work a worker is handed at once.
const shareTime = 10 * time.Millisecond

// dispatch hands what is ready to idle workers, and starts further ones.
func (h *Home) dispatch(q *queue) {
	if h.projects[q.f.Project].Deleted != 0 {
		return
	}
	free := func() int { return q.f.Policy.Concurrency - h.busy[q.limit] }
	starting := 0
	for _, w := range q.workers {
		if w.id == "" {
			starting++
		} else if w.idle() && free() > 0 && h.fill(q) {
			h.hand(w)
		}
	}
	switch {
	case !h.fill(q):
		if len(q.workers) == 0 {
			q.head = nil
			delete(h.active, q)
		}
		return
	case free() <= 0:
		q.obstacle.Store("as many run as the function's concurrency allows")
		return
	case q.crowded != nil:
		q.obstacle.Store("no further worker can be started: " + q.crowded.Error())
	default:
		q.obstacle.Store("a worker is being started")
	}
	// The workers double, so that a function which cannot be loaded costs one.
	wanted := min(free(), (len(q.head)+q.share-1)/q.share, max(1, len(q.workers)-starting))
	if q.crowded != nil {
		wanted = 1
	}
	for ; starting < wanted && !time.Now().Before(q.notBefore); starting++ {
		h.startWorker(q)
	}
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
	h.reserve()
	h.put(workerPrefix+w.id, encode(w.handed)) // first: it is how the next home finds them
	work := make([]Work, len(next))
	for i, v := range next {
		v = h.change(v, func(v *tasks.Invocation) { v.Hand(&q.f.Policy, w.id, h.now) })
		work[i] = Work{ID: v.ID, Attempt: len(v.Attempts), Input: v.Input, Deadline: v.Deadline}
	}
	h.then(func() { w.work <- work })
}

// learn sets the share by how long the last one took. Attempts go one by one where a loss is final, or where each is timed.
func (q *queue) learn(count int, took time.Duration) {
	if p := &q.f.Policy; p.Crashes > 0 && p.Timeout == 0 {
		q.share = max(1, min(count*int(shareTime)/int(took+1), 2*max(count, q.share/2), tasks.MaxBatch))
	}
}
