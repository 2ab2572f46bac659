package controller

// A standby is a delayed invocation that repeats a start in case its sender dies first; see "Django" in DESIGN.md.
// The sender and the standby both name the standby in their request, and only the earlier request takes effect.

import "yr/workloads/tasks"

// replacementKey holds the IDs that were started for a standby. Unlike the record of a request, it has no time limit.
func replacementKey(standby tasks.ID) string { return extrasOf(standby) + "replacement" }

// replacingStandby calls start, unless an earlier request has replaced the standby of s.
func (c *Controller) replacingStandby(s *Start, start func() ([]tasks.ID, error)) (ids []tasks.ID, err error) {
	if s.Standby == "" || !c.isStandbyOf(s) {
		return start()
	}
	if c.store.get(replacementKey(s.Standby), &ids) {
		return ids, nil
	}
	if ids, err = start(); err != nil {
		return nil, err
	}
	// If the controller stops before these writes, the request is resent and finds its invocations.
	if v := c.load(s.Standby); isUntouched(v) {
		c.deleteStandby(v)
	} else if v != nil {
		c.withExtras(v)
		c.store.put(replacementKey(v.ID), encode(ids))
	}
	return ids, nil
}

// isStandbyOf reports whether the standby of s exists, and is an invocation of the same function.
func (c *Controller) isStandbyOf(s *Start) bool {
	q := c.Catalog.queues[s.Queue]
	if q == nil || c.load(s.Standby) == nil {
		return false
	}
	f := c.Catalog.queues[s.Standby.Queue()].function
	return f.Project == q.function.Project && f.Name == q.function.Name
}

// isUntouched reports whether an invocation is still in its first delay, and no other record refers to it.
func isUntouched(v *tasks.Invocation) bool {
	if v == nil || v.State != tasks.Waiting || v.NotBefore == 0 || len(v.Attempts) > 0 {
		return false
	}
	return !v.Extras && !v.Awaited && v.Moved == 0 && v.Group == "" && v.Parent == "" && v.Key == ""
}

// deleteStandby deletes an untouched invocation. Ending it first would count it in the metrics of its function.
func (c *Controller) deleteStandby(v *tasks.Invocation) {
	q := c.Catalog.queues[v.Queue()]
	c.deleteInvocation(q, v) // reserves room for the writes below too
	c.store.remove(dueKey(v))
	q.stats.Open--
	c.openTotal.Add(-1)
	c.store.batch.dirtyStats[q] = true
}
