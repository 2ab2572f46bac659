package controller

import (
	"cmp"
	"slices"

	"yr/workloads/tasks"
)

// Waking a sleeping attempt when an event arrives or other tasks end.

// sleep takes an attempt off its worker. It rechecks the wake conditions, which may have been met since the worker checked.
func (c *Controller) sleep(v *tasks.Invocation, s *tasks.Sleep) {
	arrived := slices.ContainsFunc(s.Events, func(e tasks.Event) bool { return c.store.eventCount(v.ID, e.Name) > e.Number })
	missing := 0
	for _, ids := range s.Tasks {
		n := c.addWaiter(v, ids)
		arrived, missing = arrived || n == 0, min(cmp.Or(missing, n), n)
	}
	c.change(c.load(v.ID), func(v *tasks.Invocation) {
		v.Sleep(s, missing, c.now)
		if arrived {
			v.Wake()
		}
	})
}

// addWaiter subscribes waiter to the end of each invocation, and returns how many are still open.
func (c *Controller) addWaiter(waiter *tasks.Invocation, ids []tasks.ID) (missing int) {
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		v := c.loadAny(id)
		if v != nil && v.Parent != waiter.ID {
			c.addReader(v, waiter)
		}
		if isOpen(v) {
			missing++
			c.store.reserve()
			c.signal(id, hasWaiters)
			c.store.put(waitersOf(id)+string(waiter.ID), nil)
		}
	}
	return missing
}

// wakeWaiters forwards an ended invocation's events, and signals one page of its waiters.
// The invocation stays due until all are signaled.
func (c *Controller) wakeWaiters(ended *tasks.Invocation) {
	c.forwardEvents(ended.ID)
	more := c.wakeWaiterPage(ended.ID)
	if v := c.load(ended.ID); v != nil {
		c.change(v, func(v *tasks.Invocation) { v.Awaited = more })
	}
}

func (c *Controller) wakeWaiterPage(id tasks.ID) (more bool) {
	page := c.store.page(waitersOf(id), "", pageSize)
	for _, r := range page.Records {
		c.signal(idIn(r.Key), dependencyEnded)
		c.store.reserve()
		c.store.remove(r.Key)
	}
	return page.More
}
