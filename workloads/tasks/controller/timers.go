package controller

import (
	"maps"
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

// fireSchedules does about one transaction of the work that schedules need, and notes whether there may be more.
// The order of the map gives each project its turn.
func (c *Controller) fireSchedules() {
	c.correctSchedules()
	maySeparate := !c.leaving && !c.opt.hasOlderMember()
	c.schedulesBusy = false
	work := 0
	for project := range c.Catalog.schedules {
		if c.Catalog.convertSchedules(project, maySeparate) {
			work += pageSize
		}
		work += c.fireProject(project)
		c.schedulesBusy = work > 0
		if work >= pageSize {
			return
		}
	}
}

// fireProject starts invocations for a project's due schedules, and advances the schedules in the same transaction.
// It returns the number of schedules that it has advanced.
func (c *Controller) fireProject(project string) (fired int) {
	set := c.Catalog.schedules[project]
	name := set.firstDue(c.now)
	if name == "" {
		return 0
	}
	c.store.reserveFor(pageSize)
	for ; name != "" && fired < pageSize && c.store.hasRoom(2); name = set.firstDue(c.now) {
		s := set.byName[name]
		next, err := s.After(c.now)
		if err != nil { // this master may lack the time zone
			c.opt.Log.Warn().Err(err).Str("schedule", name).Msg("the next time of a schedule is not known; it is tried in a day")
			next.Next = c.now.Add(86400)
		}
		if !c.wouldOverlap(s) {
			next.Last = c.beginScheduled(s)
		}
		c.Catalog.stageSchedule(project, name, next)
		fired++
	}
	c.Catalog.putProject(*c.Catalog.projects[project], nil)
	c.store.reserve()
	return fired
}

// clockSetback is how far the clock must go back before the schedules are checked against it.
const clockSetback tasks.Seconds = 10

// correctSchedules resets schedules that a wrong clock, on this master or a previous owner, pushed into the future.
func (c *Controller) correctSchedules() {
	if c.now.Add(clockSetback) > c.latestNow {
		return
	}
	c.latestNow = c.now
	for project, set := range c.Catalog.schedules {
		all, count := maps.Clone(set.byName), 0
		for name, s := range all {
			if next, changed := s.Corrected(c.now); changed {
				all[name] = next
				count++
			}
		}
		if count > 0 {
			c.opt.Log.Warn().Str("project", project).Int("schedules", count).Msg("a clock was ahead; the schedule goes on from now")
			c.Catalog.replaceSchedules(project, all)
			c.Catalog.saveProject(*c.Catalog.projects[project])
		}
	}
}
