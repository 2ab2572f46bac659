package controller

import (
	"slices"
	"time"

	"yr/workloads/tasks"
)

// Shared workers run many attempts at once. While such a worker has attempts, exactly one exchange with it is under
// way: the controller applies a response, commits, and confirms the commit in the next request.

// room returns how many more attempts a shared worker can take.
func (w *worker) room() int { return w.limit - len(w.assigned) }

// accepts reports whether a shared worker can take an invocation.
func (w *worker) accepts(v *tasks.Invocation) bool {
	return w.room() > 0 && len(w.assigned) < v.WorkerLimit(&w.q.function.Policy)
}

// peek returns the next ready invocation of a queue, or nil if there is none.
func (c *Controller) peek(q *queue) *tasks.Invocation {
	if !q.fill() {
		return nil
	}
	if next := c.nextBatch(q, 1); len(next) > 0 {
		return next[0]
	}
	return nil
}

// hasSharedRoom reports whether a shared worker will take the queue's next invocation in its next exchange.
func (c *Controller) hasSharedRoom(q *queue) bool {
	return slices.ContainsFunc(q.pool.Ready, func(w *worker) bool {
		if !w.shared || w.room() <= 0 {
			return false
		}
		next := c.peek(q)
		return next != nil && w.accepts(next)
	})
}

// beginExchanges gives work to an idle shared worker.
func (w *worker) beginExchanges() {
	w.Begin()
	w.continueExchanges(true)
}

// continueExchanges sends the next request after the commit, or makes the worker idle if it has no attempts.
// stored says whether the updates of the last response were applied.
func (w *worker) continueExchanges(stored bool) {
	c := w.c
	request := Exchange{Term: c.term, Stored: stored, Stops: w.reviewAssigned()}
	if c.mayAssign(w.q) && slices.Contains(w.q.pool.Ready, w) {
		request.Work = w.takeReady()
	}
	if len(w.assigned) == 0 {
		w.assigned, w.sent = nil, false
		w.End(time.Now(), 0)
		return
	}
	c.store.afterCommit(func() { w.exchange(request) })
}

// reviewAssigned drops the attempts that have left the worker, updates its limit, and returns the requests to stop.
func (w *worker) reviewAssigned() map[tasks.ID]tasks.State {
	policy, stops := &w.q.function.Policy, map[tasks.ID]tasks.State{}
	w.limit = policy.WorkerConcurrency
	w.assigned = slices.DeleteFunc(w.assigned, func(id tasks.ID) bool {
		v := w.attempt(id)
		if v == nil {
			w.c.busy.release(w.q)
			return true
		}
		w.limit = min(w.limit, v.WorkerLimit(policy))
		if reason := v.Last().StopReason; reason != "" {
			stops[id] = reason
		}
		return false
	})
	return stops
}

// takeReady assigns as many ready invocations as the worker and one request can take.
func (w *worker) takeReady() []Work {
	c, q, policy := w.c, w.q, &w.q.function.Policy
	if w.room() <= 0 || !q.fill() {
		return nil
	}
	free := c.busy.free(q)
	if w.sent {
		free -= c.slotsForOtherVersions(q)
	}
	var next []*tasks.Invocation
	size := 0
	for _, e := range slices.Clone(q.head[:max(0, min(len(q.head), w.room(), free, tasks.MaxBatch))]) {
		v := e.v
		if v == nil {
			v = c.load(idIn(e.key))
		}
		if v == nil || !v.Ready() {
			c.stop(errDeposed) // only a later controller can have changed the invocation
			break
		}
		if v.MustStop(policy, c.now) != "" {
			c.change(v, noEvent)
			continue
		}
		if !w.accepts(v) || size > tasks.MaxInput {
			break
		}
		next, w.assigned = append(next, v), append(w.assigned, v.ID)
		w.limit = min(w.limit, v.WorkerLimit(policy))
		size += len(v.Input)
		c.busy[q.limit]++
	}
	if len(next) == 0 {
		return nil
	}
	return c.recordAssignment(w, next)
}

// exchange sends a request outside the event loop, and applies the response.
func (w *worker) exchange(request Exchange) {
	c := w.c
	w.send(func() ([]Update, error) { return w.host.(SharedHost).Exchange(w.Ctx, request) }, func(updates []Update) {
		if w.assigned == nil { // the worker has gone meanwhile
			return
		}
		if c.checkReport(w, updates) != nil {
			w.continueExchanges(false)
		} else if w.apply(updates) {
			w.continueExchanges(true)
		}
	})
}
