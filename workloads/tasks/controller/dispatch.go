package controller

import (
	"errors"
	"time"

	"yr/pkg/yr"
	"yr/workloads/pool"
	"yr/workloads/tasks"
)

// The target running time of the attempts that a worker receives in one batch. Each batch costs a call and a commit.
const (
	batchTime = 10 * time.Millisecond
	// reportingBatchTime applies to attempts with steps, whose reports carry the results of the attempts before them.
	reportingBatchTime = 35 * time.Millisecond
)

// dispatch assigns ready invocations to idle workers, and resizes the queue's pool.
func (c *Controller) dispatch(q *queue) {
	target := pool.Target{IdleTimeout: idleTimeout, LastIdleTimeout: lastIdleTimeout}
	q.retireOutdated()
	if c.mayAssign(q) {
		for i := 0; i < len(q.pool.Ready); i++ { // a borrowed worker may retire
			switch w := q.pool.Ready[i]; {
			case w.Running() > 0 || c.busy.free(q) <= 0 || !q.fill():
			case w.lender != "":
				c.assignAwaited(w)
			case w.shared:
				w.beginExchanges()
			default:
				c.assign(w, c.nextBatch(q, q.batchSize))
			}
		}
		target.Start, target.Backlog = c.workersNeeded(q)
		if target.Backlog {
			target.Lacking = c.workersLacking(q)
		}
	}
	q.pool.Reconcile(time.Now(), target)
	if len(q.pool.Ready)+len(q.pool.Starting)+c.busy[q.limit] == 0 && !q.fill() {
		q.head = nil
		delete(c.active, q)
	}
}

// mayAssign reports whether a queue's invocations may get workers now. If not, it notes the reason.
func (c *Controller) mayAssign(q *queue) bool {
	if c.Catalog.isPaused(q) {
		q.waitReason.Store("its function is paused until `yr tasks resume`")
		return false
	}
	if err := c.checkSpace(q.function, 0); err != nil {
		q.waitReason.Store(err.Error())
		return false
	}
	project := c.Catalog.projects[q.function.Project]
	return project != nil && project.Deleted == 0
}

// slots counts the attempts that run at once under each concurrency limit. A batch counts as one.
type slots map[concurrencyKey]int

func (s slots) free(q *queue) int { return q.limits.Concurrency - s[q.limit] }

func (s slots) release(q *queue) {
	s[q.limit]--
	if s[q.limit] == 0 {
		delete(s, q.limit)
	}
}

// workersNeeded returns how many workers to start for a queue, and whether any invocation is waiting for a worker.
func (c *Controller) workersNeeded(q *queue) (start int, backlog bool) {
	q.lacksNode.Store(q.pool.Failure != nil && yr.LacksNode(q.pool.Failure) && !errors.Is(q.pool.Failure, pool.ErrWrongPython))
	switch {
	case !q.fill():
		return 0, false
	case c.busy.free(q) <= 0:
		q.waitReason.Store("as many run as the function's concurrency allows")
		return 0, false
	case c.hasSharedRoom(q):
		q.waitReason.Store("it waits for a worker")
		return 0, false
	case q.pool.Failure != nil:
		q.waitReason.Store("no further worker can be started: " + q.pool.Failure.Error())
	default:
		q.waitReason.Store("a worker is being started")
	}
	// The pool at most doubles, so a function that fails to load wastes only one worker.
	start = min(c.workersLacking(q), max(1, len(q.pool.Ready)))
	for _, w := range q.pool.Starting {
		if w.orphan == nil {
			start--
		}
	}
	return max(0, start), true
}

// workersLacking returns how many more workers the loaded part of a queue could keep busy.
func (c *Controller) workersLacking(q *queue) int {
	perWorker := max(q.batchSize, q.function.Policy.WorkerConcurrency)
	return min(c.busy.free(q), (len(q.head)+perWorker-1)/perWorker)
}

// assign records a batch of attempts, and sends it to the worker after the commit.
func (c *Controller) assign(w *worker, batch []*tasks.Invocation) {
	q := w.q
	var next []*tasks.Invocation
	for _, v := range batch {
		if v.MustStop(&q.function.Policy, c.now) != "" {
			c.change(v, noEvent)
		} else {
			next, w.assigned = append(next, v), append(w.assigned, v.ID)
		}
	}
	if len(next) == 0 {
		return
	}
	c.busy[q.limit]++
	w.Begin()
	work := c.recordAssignment(w, next)
	c.store.afterCommit(func() { w.call(len(work), func() ([]Update, error) { return w.host.Run(w.Ctx, work) }) })
}

// recordAssignment begins an attempt of each invocation, which the caller has added to w.assigned.
func (c *Controller) recordAssignment(w *worker, next []*tasks.Invocation) []Work {
	q := w.q
	c.store.reserve()
	c.store.put(workerPrefix+w.id, encode(w.assigned)) // written first, because the next controller finds the attempts through this record
	work := make([]Work, len(next))
	for i, v := range next {
		v = c.change(v, func(v *tasks.Invocation) { v.Assign(&q.function.Policy, w.id, c.now) })
		work[i] = workOf(v, &q.function.Policy, c.term)
	}
	return work
}

// adjustBatchSize derives the batch size from the duration of the last batch. The size stays 1 if the policy allows no crashes or times
// each attempt.
func (q *queue) adjustBatchSize(count int, took time.Duration, reports int) {
	target := batchTime
	if reports >= count {
		target = reportingBatchTime
	}
	if p := &q.function.Policy; p.Crashes > 0 && p.Timeout == 0 {
		q.batchSize = max(1, min(count*int(target)/int(took+1), 2*max(count, q.batchSize/2), tasks.MaxBatch))
	}
}
