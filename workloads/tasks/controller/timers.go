package controller

import (
	"math"

	"yr/workloads/tasks"
)

// pageSize limits the background work in one iteration of the event loop, so that requests are not starved.
const pageSize = 200

// fireDue advances the invocations that are due. All shards share one timer index, and each controller skips the entries of other shards.
func (c *Controller) fireDue() {
	if c.now < timeIn(c.nextDue) {
		return
	}
	page := c.store.page(duePrefix, c.nextDue, pageSize)
	c.nextDue = dueAt(math.MaxInt64)
	for i, r := range page.Records {
		last := page.More && i == len(page.Records)-1
		if !last && c.locator.isRemote(idIn(r.Key)) {
			continue
		}
		if last || timeIn(r.Key) > c.now {
			c.nextDue = min(c.nextDue, r.Key)
			return
		}
		switch v := c.load(idIn(r.Key)); {
		case v == nil:
			c.store.reserve()
			c.store.remove(r.Key)
		case v.Cancelled != 0 && v.Children:
			c.cancelChildren(v)
		case v.Ended != 0 && v.Awaited:
			c.wakeWaiters(v)
		default:
			c.change(v, noEvent)
		}
	}
}

// cancelChildren cancels one page of children. The parent stays due until all are canceled.
func (c *Controller) cancelChildren(parent *tasks.Invocation) {
	page := c.store.page(childrenOf(parent.ID), "", pageSize)
	for _, r := range page.Records {
		c.signal(idIn(r.Key), cancelled)
		c.store.reserve()
		c.store.remove(r.Key)
	}
	c.change(parent, func(v *tasks.Invocation) { v.Children = page.More })
}

// fireSchedules starts an invocation for each due schedule, and advances the schedule in the same transaction.
func (c *Controller) fireSchedules() {
	c.correctSchedules()
	for _, p := range c.Catalog.projects {
		for name, s := range p.Schedules {
			if s.Paused || s.Next > c.now {
				continue
			}
			q := c.Catalog.queues[s.Queue]
			next, err := s.After(c.now)
			if err != nil { // this master may lack the time zone
				c.opt.Log.Warn().Err(err).Str("function", q.function.Name).Msg("the next time of a schedule is not known; it is tried in a day")
				next.Next = c.now.Add(86400)
			}
			if !c.wouldOverlap(s) {
				next.Last = c.beginScheduled(s)
			}
			c.Catalog.setSchedule(p.Name, name, next)
		}
	}
}

// clockCheckInterval is how often schedules are checked against the clock. A jump in either direction triggers a check at once.
const clockCheckInterval tasks.Seconds = 10

// correctSchedules resets schedules that a wrong clock, on this master or a previous owner, pushed into the future.
func (c *Controller) correctSchedules() {
	if c.now >= c.corrected && c.now < c.corrected.Add(clockCheckInterval) {
		return
	}
	c.corrected = c.now
	for _, p := range c.Catalog.projects {
		for name, s := range p.Schedules {
			if next, changed := s.Corrected(c.now); changed {
				f := c.Catalog.queues[s.Queue].function
				c.opt.Log.Warn().Str("function", f.Name).Time("was", s.Next.Time()).Msg("a clock was ahead; the schedule goes on from now")
				c.store.reserve()
				c.Catalog.setSchedule(p.Name, name, next)
			}
		}
	}
}
