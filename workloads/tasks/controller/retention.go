package controller

// The deletion of invocations after their retention. A sweep reads each invocation once, when its ID is as old as the
// retention. An invocation that outlives the sweep gets an entry in its project's expiry index once it has ended.

import (
	"cmp"
	"strings"

	"yr/workloads/tasks"
)

// cutoff returns the time before which an invocation must have ended for its retention to be over.
func (c *Controller) cutoff(project string) tasks.Time {
	return c.clusterNow.Add(-c.Catalog.projects[project].Retention)
}

// isInFuture reports whether a stored time is that of a release before 0.5 under a clock that was ahead.
func (c *Controller) isInFuture(t tasks.Time) bool { return t > c.clusterNow.Add(clockSetback) }

// sweepTarget returns the sequence up to which a queue should be swept. IDs in the future say nothing about age.
func (c *Controller) sweepTarget(q *queue) tasks.Time {
	if c.isInFuture(q.stats.Sequence) {
		return q.stats.Sequence
	}
	return min(c.cutoff(q.function.Project), q.stats.Sequence)
}

// needsSweep reports whether a range of invocations may have any that have reached their age since the last sweep.
func (c *Controller) needsSweep(r *keyRange) bool {
	return r.next(sortKeyAt(c.sweepTarget(r.queue))) < sortKeyAt(r.queue.stats.Swept)
}

// sweepPage sweeps one page of a queue's invocations. It returns the start of the next page, or "".
func (c *Controller) sweepPage(q *queue, from string) string {
	prefix := prefixOf(q.function.Queue, anyState)
	if from == "" {
		q.sweeping = max(q.sweeping, q.stats.Swept, c.sweepTarget(q))
		from = prefix + sortKeyAt(q.sweeping)
	}
	page := c.store.between(from, prefix+sortKeyAt(q.stats.Swept), pageSize)
	for _, r := range page.Records {
		var v *tasks.Invocation
		if c.store.check(decode(r, &v)) && !c.expire(v) {
			for _, name := range c.valuesOf(v) {
				c.store.holdValue(v.ID, v.Round, name)
			}
		}
	}
	if !page.More {
		q.stats.Swept = q.sweeping
		if len(page.Records) > 0 {
			c.store.batch.dirtyStats[q] = true
		}
	}
	return nextPage(page)
}

// noteRetention records what collection must know about the change of an invocation.
func (c *Controller) noteRetention(old, v *tasks.Invocation) {
	ends := old.Ended == 0 && v.Ended != 0
	if ends {
		if q := c.Catalog.queues[v.ID.Queue()]; v.ID.Sequence() <= max(q.sweeping, q.stats.Swept) {
			c.putExpiry(v)
		}
	}
	if ends && v.Extras || old.Round != v.Round {
		c.changedHolders[v.ID] = true
	}
}

func retainedFrom(v *tasks.Invocation) tasks.Time { return cmp.Or(v.RetainedFrom, v.Ended) }

func (c *Controller) putExpiry(v *tasks.Invocation) {
	project := c.Catalog.queues[v.ID.Queue()].function.Project
	c.store.put(taskExpiriesOf(project)+sortable(retainedFrom(v))+string(v.ID), nil)
}

// takeExpiries removes one page of the entries before a time from an expiry index, and passes their names to expire.
// It returns the start of the next page, or "".
func (s *store) takeExpiries(prefix, from string, before tasks.Time, expire func(name string)) string {
	to := prefix + sortable(max(0, before))
	page := s.between(max(prefix, from), to, pageSize)
	for _, r := range page.Records {
		expire(r.Key[len(to):]) // may commit, so the entry is removed afterwards
		if _, putAgain := s.uncommitted(r.Key); !putAgain {
			s.reserve()
			s.remove(r.Key)
		}
	}
	return nextPage(page)
}

// expire deletes an invocation whose retention is over and that nothing needs, and reports whether it did.
// Any other ended invocation gets an expiry entry or a hold. The invocation's extras must be committed.
func (c *Controller) expire(v *tasks.Invocation) bool {
	if v == nil || v.Ended == 0 {
		return false
	}
	c.store.reserve()
	if v.RetainedFrom == 0 && c.isInFuture(v.Ended) {
		v = c.change(v, func(v *tasks.Invocation) { v.RetainedFrom = c.clusterNow })
	}
	q := c.Catalog.queues[v.ID.Queue()]
	if v.Due() != 0 || retainedFrom(v) >= c.cutoff(q.function.Project) { // if due, it has waiters or children to signal
		c.putExpiry(v)
		return false
	}
	if holder := c.holderOf(v); holder != nil {
		c.store.put(holdsOf(holder.ID)+string(v.ID), encode(holder.Round))
		return false
	}
	c.deleteInvocation(q, v)
	return true
}

// deleteInvocation deletes an ended invocation, whose extras must be committed.
func (c *Controller) deleteInvocation(q *queue, v *tasks.Invocation) {
	if v.Extras {
		for r := range c.store.committed(extrasOf(v.ID)) {
			c.store.reserve()
			c.store.remove(r.Key)
		}
	}
	c.store.reserve()
	c.store.remove(stateKey(v))
	c.store.replace(movedKey(v), "")
	c.store.remove(taskKey(v.ID))
	if v.Parent != "" {
		c.store.remove(childrenOf(v.Parent) + string(v.ID))
	}
	if v.Key != "" && c.store.holderOfKey(q.function, v.Key) == v.ID { // SendOrStart passes a key on
		c.store.remove(idempotencyKey(q.function, v.Key))
	}
	c.changedHolders[v.ID], q.shrunk = true, true
}

// expireMoved finds the moved invocations that a release before 0.5 has ended. That release has dropped Swept only in
// the queue to which they had moved, whose sweep does not see them. It must run before any sweep.
func (c *Controller) expireMoved() {
	targets := map[*queue]bool{}
	c.walk(func(from string) string {
		page := c.store.page(movedPrefix, from, pageSize)
		for _, r := range page.Records {
			number := tasks.ID(strings.TrimPrefix(r.Key, movedPrefix)).Queue()
			q := c.Catalog.queues[number]
			if q == nil || q.stats.Swept != 0 {
				return movedPrefix + (number + 1).Prefix()
			}
			targets[q] = true
			c.expire(c.load(idIn(r.Key)))
		}
		return nextPage(page)
	})
	c.once(func() {
		for q := range targets {
			c.store.reserve()
			q.stats.Swept, c.store.batch.dirtyStats[q] = 1, true
		}
	})
}
