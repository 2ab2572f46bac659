package controller

import (
	"context"

	"yr/workloads/tasks"
)

// Every change to an invocation goes through save, which updates queues, timers, groups, indexes and statistics in the same transaction.

// load returns an invocation of this shard, or nil if there is none.
func (c *Controller) load(id tasks.ID) *tasks.Invocation {
	v := c.running[id]
	if v == nil && id.Valid() && c.Catalog.queues[id.Queue()] != nil && !c.store.get(taskKey(id), &v) {
		return nil
	}
	return v
}

func (c *Controller) change(old *tasks.Invocation, event func(*tasks.Invocation)) *tasks.Invocation {
	c.store.reserve()
	v := old.Clone()
	event(v)
	c.save(old, v)
	return v
}

func (c *Controller) cancel(v *tasks.Invocation) { v.Cancel(c.now) }

func noEvent(*tasks.Invocation) {}

// nonexistent is the previous state of a new invocation. It is marked as ended so that it does not count as open.
var nonexistent = &tasks.Invocation{Ended: 1}

// save stores the change from old to v. The caller must not modify v afterwards.
//
// hot: three times for each invocation.
func (c *Controller) save(old, v *tasks.Invocation) {
	q := c.Catalog.queues[v.Queue()]
	from := q
	if old != nonexistent && old.Moved != v.Moved {
		from = c.Catalog.queues[old.Queue()]
		c.store.replace(movedKey(old), movedKey(v))
		from.stats.Open -= openCount(old)
		q.stats.Open += openCount(old)
		c.store.batch.dirtyStats[from], c.store.batch.dirtyStats[q] = true, true
	}
	deleting := c.Catalog.projects[q.function.Project].Deleted != 0
	if deleting && v.Ended == 0 {
		v.Cancel(c.now)
		v.Abandon()
		v.CanUndo = false
	}
	v.Advance(&q.function.Policy, c.now)
	if v.Group != "" {
		c.updateGroup(q, old, v)
	}
	if v.Ended == 0 {
		v.RetainedFrom = 0
	} else if v.Ended != old.Ended {
		v.RetainedFrom = c.clusterNow
	}
	encoded, err := v.Pack([]byte{format})
	c.store.check(err)
	c.store.put(taskKey(v.ID), encoded)
	if old.Ready() {
		from.dequeue(old)
	}
	if v.Ready() {
		c.enqueue(q, v, encoded)
	}
	c.store.replace(stateKey(old), stateKey(v))
	if old.Due() != 0 {
		c.store.remove(dueKey(old))
	}
	if v.Due() != 0 {
		key := dueKey(v)
		c.store.put(key, nil)
		c.nextDue = min(c.nextDue, key)
	}
	if v.State == tasks.Running {
		c.running[v.ID] = v
	} else {
		delete(c.running, v.ID)
	}
	if more := openCount(v) - openCount(old); more != 0 {
		q.stats.Open += more
		c.openTotal.Add(int64(more))
		c.store.batch.dirtyStats[q] = true
	}
	if deleting && q.stats.Open == 0 {
		c.triggerGC()
	}
	c.noteRetention(old, v)
	c.metrics.observe(q, old, v)
	if v.Caller.Sampled {
		c.recordSpans(q.function, old, v)
	}
	if v.Ended != 0 || v.Outputs != old.Outputs {
		c.store.afterCommit(func() { c.waiters.notify(v) })
	}
	if v.Ended != 0 {
		c.awaited.forget(v.ID)
	}
}

func openCount(v *tasks.Invocation) int {
	if v.Ended == 0 {
		return 1
	}
	return 0
}

// Change applies an event to an invocation. If the event returns an error, nothing changes.
func (c *Controller) Change(ctx context.Context, id tasks.ID, event func(*tasks.Invocation, tasks.Time) error) (*tasks.Invocation, error) {
	return call(ctx, c, func() (*tasks.Invocation, error) {
		old := c.load(id)
		if old == nil {
			return nil, tasks.About(id, tasks.ErrNoInvocation)
		}
		v := old.Clone()
		if err := event(v, c.now); err != nil {
			return nil, tasks.About(id, err)
		}
		c.save(old, v)
		return v, nil
	})
}

// Cancel requests the cancellation of an open invocation and its descendants. A sleeping invocation is woken so that it can clean up.
// A second Cancel changes nothing.
func (c *Controller) Cancel(ctx context.Context, id tasks.ID) (*tasks.Invocation, error) {
	return c.Change(ctx, id, func(v *tasks.Invocation, now tasks.Time) error {
		if v.Ended != 0 {
			return tasks.ErrEnded
		}
		v.Cancel(now)
		return nil
	})
}

// Retry restarts an invocation that did not succeed. Completed steps before the step named by from keep their results. Under
// Policy.CrashesFail, clients detect the end by counting attempts, so Retry creates a new invocation with the same input.
func (c *Controller) Retry(ctx context.Context, id tasks.ID, from string) (*tasks.Invocation, error) {
	return call(ctx, c, func() (*tasks.Invocation, error) {
		old := c.load(id)
		if old == nil {
			return nil, tasks.About(id, tasks.ErrNoInvocation)
		}
		q, v := c.Catalog.queues[old.Queue()], old.Clone()
		if err := v.Retry(&q.function.Policy, c.now); err != nil {
			return nil, tasks.About(id, err)
		}
		if from != "" {
			if err := c.forgetSteps(v, from); err != nil {
				return nil, err
			}
		}
		if q.function.Policy.CrashesFail {
			return c.begin(q, tasks.Invocation{Input: v.Input, Priority: v.Priority, Caller: v.Caller}), nil
		}
		c.save(old, v)
		return v, nil
	})
}
