package controller

import (
	"slices"
	"strings"
	"time"

	"yr/pkg/durable"
	"yr/pkg/packages"
	"yr/workloads/tasks"
)

// Garbage collection of expired invocations, unused values and versions, and deleted projects, one page at a time.
const (
	gcInterval               = time.Minute
	unusedTTL  tasks.Seconds = 3600 // for values and declared versions, which a program may be about to use
)

func (c *Controller) triggerGC() {
	select {
	case c.gcWake <- struct{}{}:
	default:
	}
}

// renewPackages extends the retention of the packages of all versions by days.
func (c *Controller) renewPackages() {
	renewed := map[[2]string]bool{}
	for _, p := range c.Catalog.Projects() {
		for _, v := range c.Catalog.Versions(p.Name) {
			for _, f := range v.Functions {
				e := &f.Environment
				for _, uri := range append(packages.NamedIn(e.RuntimeEnv), e.WorkingDir) {
					if key := [2]string{string(e.Tenant), uri}; packages.IsStored(uri) && !renewed[key] {
						_, err := c.opt.Packages.FindFor(c.ctx, e.Tenant, uri)
						renewed[key] = err == nil
					}
				}
			}
		}
	}
}

func (c *Controller) gcLoop() {
	c.surveyAll()
	c.expireMoved()
	var renewed, audited tasks.Time
	for c.ctx.Err() == nil {
		now := tasks.TimeOf(c.opt.ClusterTime())
		if now.Since(renewed) > time.Hour.Seconds() {
			renewed = now
			c.renewPackages()
		}
		if c.auditWanted.Swap(false) || now.Since(audited) >= auditInterval {
			audited = now
			c.audit()
		}
		c.collectGarbage()
		select {
		case <-c.ctx.Done():
		case <-c.gcWake:
		case <-time.After(gcInterval):
		}
	}
}

// collectGarbage makes one pass. Only gcLoop drops queues and projects, so they exist from one step to the next.
func (c *Controller) collectGarbage() {
	isDeleted := func(r *keyRange) bool { return c.Catalog.projects[r.queue.function.Project].Deleted != 0 }
	c.releaseHolds()
	for _, q := range c.queuesWhere(isDeleted) {
		c.walkAndRelease(func(from string) string { return c.purgePage(q, from) })
	}
	for _, q := range c.queuesWhere(c.needsSweep) {
		c.walkAndRelease(func(from string) string { return c.sweepPage(q, from) })
	}
	projects := c.Catalog.Projects()
	for _, p := range projects {
		c.walkAndRelease(func(from string) string {
			expire := func(id string) { c.expire(c.load(tasks.ID(id))) }
			return c.store.takeExpiries(taskExpiriesOf(p.Name), from, c.cutoff(p.Name), expire)
		})
		c.walk(func(from string) string {
			return c.store.takeExpiries(valueExpiriesOf(p.Name), from, c.cutoff(p.Name), c.expireValue)
		})
	}
	for _, q := range c.queuesWhere(func(r *keyRange) bool { return r.queue.shrunk }) {
		c.once(func() {
			q.shrunk = false
			c.survey(q)
		})
	}
	for _, p := range projects {
		for _, v := range c.Catalog.Versions(p.Name) {
			c.once(func() { c.dropVersion(v) })
		}
		c.once(func() { c.dropProject(p.Name) })
	}
}

// queuesWhere selects among the queues that have invocations.
func (c *Controller) queuesWhere(selected func(*keyRange) bool) []*queue {
	queues, _ := call(c.ctx, c, func() (queues []*queue, _ error) { // on failure, the next pass tries again
		for _, r := range c.index.ranges[anyState] {
			if selected(r) {
				queues = append(queues, r.queue)
			}
		}
		return queues, nil
	})
	return queues
}

// pageFunc does a bounded piece of work in the event loop. It returns where to go on, or "" at the end.
type pageFunc func(from string) (next string)

// step runs page, and waits for its commit for as long as the controller runs.
func (c *Controller) step(page pageFunc, from string) string {
	done := make(chan string, 1)
	c.submit(func() {
		if c.ctx.Err() != nil { // an earlier step may have been skipped
			return
		}
		next := page(from)
		c.store.afterCommit(func() { done <- next })
	})
	select {
	case next := <-done:
		return next
	case <-c.ctx.Done():
		return ""
	}
}

func (c *Controller) once(f func()) { c.step(func(string) string { f(); return "" }, "") }

func (c *Controller) walk(page pageFunc) {
	for from := c.step(page, ""); from != ""; {
		from = c.step(page, from)
	}
}

// walkAndRelease is like walk for work that deletes invocations, whose IDs would otherwise pile up in changedHolders.
func (c *Controller) walkAndRelease(page pageFunc) {
	for from, more := "", true; more; more = from != "" {
		from = c.step(page, from)
		c.releaseHolds()
	}
}

// purgePage cancels one page of a deleted project's invocations, or deletes them once all have ended.
func (c *Controller) purgePage(q *queue, from string) string {
	purge := c.Catalog.readyToPurge(c.Catalog.projects[q.function.Project])
	page := c.store.page(prefixOf(q.function.Queue, anyState), from, pageSize)
	for _, r := range page.Records {
		var v *tasks.Invocation
		switch {
		case !c.store.check(decode(r, &v)):
		case v.Ended != 0 && v.Awaited:
			c.wakeWaiters(v)
			c.triggerGC()
		case v.Ended != 0 && purge:
			c.deleteInvocation(q, v)
		case v.Ended == 0 && (v.Cancelled == 0 || v.Asleep() || v.CanUndo):
			c.change(v, c.cancel)
		}
	}
	return nextPage(page)
}

// isUnused reports whether nothing needs a version. It deletes the version's values if only they are in the way of
// their project's deletion.
func (c *Controller) isUnused(v *tasks.Version) bool {
	hasInvocations := func(f *tasks.Function) bool {
		return c.Catalog.queues[f.Queue].stats.Open > 0 || c.index.ranges[anyState][prefixOf(f.Queue, anyState)] != nil
	}
	if slices.ContainsFunc(v.Functions, hasInvocations) {
		return false
	}
	purge := c.Catalog.readyToPurge(c.Catalog.projects[v.Project])
	if !purge && !c.Catalog.superseded(v, c.now) {
		return false
	}
	if len(v.Functions) == 0 {
		return true
	}
	first, end := v.Functions[0].Queue, v.Functions[len(v.Functions)-1].Queue+1 // see numberVersion
	stored := func(prefix string, limit int) []durable.Record {
		return c.store.between(prefix+first.Prefix(), prefix+end.Prefix(), limit).Records
	}
	if purge {
		for _, r := range stored(usePrefix, pageSize) {
			c.store.removeValue(strings.TrimPrefix(r.Key, usePrefix))
			c.triggerGC()
		}
	}
	return len(stored(taskPrefix, 1))+len(stored(usePrefix, 1))+len(stored(movedPrefix, 1)) == 0
}

func (c *Controller) dropVersion(v *tasks.Version) {
	if c.Catalog.versions[v.ID] != v || !c.isUnused(v) {
		return
	}
	c.index.forget(v)
	for _, f := range v.Functions {
		q := c.Catalog.queues[f.Queue]
		for _, w := range q.pool.All() {
			w.Retire()
		}
		c.store.reserve()
		c.store.remove(statsPrefix + f.Queue.Prefix())
		delete(c.active, q)
		c.Catalog.locked(func() { delete(c.Catalog.queues, f.Queue) })
	}
	c.store.remove(codePrefix + v.ID)
	c.store.remove(versionPrefix + v.ID)
	c.Catalog.locked(func() {
		delete(c.Catalog.versions, v.ID)
		c.Catalog.findCurrentRelease(v.Project)
	})
	c.forgetFunctions(v)
	for _, f := range v.Functions {
		c.store.reserve()
		c.store.remove(queueKey(f.Queue))
	}
}

func (c *Controller) dropProject(name string) {
	if p := c.Catalog.projects[name]; p != nil && p.Deleted != 0 && len(c.Catalog.Versions(name)) == 0 {
		c.store.removeAll(dataOf(name))
		c.store.remove(projectPrefix + name)
		c.store.commit()
		c.Catalog.locked(func() {
			delete(c.Catalog.projects, name)
			delete(c.Catalog.schedules, name)
		})
	}
}
