package controller

import (
	"cmp"
	"slices"
	"strings"
	"time"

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

func (c *Controller) renewPackages(e *tasks.Environment) {
	for _, uri := range append(packages.NamedIn(e.RuntimeEnv), e.WorkingDir) {
		if packages.IsStored(uri) {
			_, _ = c.opt.Packages.FindFor(c.ctx, e.Tenant, uri) // a lookup extends the package's retention by days
		}
	}
}

func (c *Controller) gcLoop() {
	var renewed time.Time
	for c.ctx.Err() == nil {
		renew := time.Since(renewed) > time.Hour
		if renew {
			renewed = time.Now()
		}
		for _, p := range c.Catalog.Projects() {
			for _, v := range c.Catalog.Versions(p.Name) {
				for _, f := range v.Functions {
					c.walk(f.Queue, (*queue).indexPage)
					c.walk(f.Queue, func(q *queue, from string) string { return c.sweepPage(q, from, renew) })
					if renew {
						c.renewPackages(&f.Environment)
					}
				}
			}
			for _, v := range c.Catalog.Versions(p.Name) { // after all sweeps: a task of one version may have moved to another
				_ = c.do(c.ctx, func() error { c.dropVersion(v); return nil }) // on failure, the next pass tries again
			}
			_ = c.do(c.ctx, func() error { c.dropProject(p.Name); return nil })
		}
		select {
		case <-c.ctx.Done():
		case <-c.gcWake:
		case <-time.After(gcInterval):
		}
	}
}

func (c *Controller) walk(number tasks.Queue, page func(q *queue, from string) (next string)) {
	for next := taskPrefix; next != ""; {
		from := next
		next, _ = call(c.ctx, c, func() (string, error) {
			if q := c.Catalog.queues[number]; q != nil {
				return page(q, from), nil
			}
			return "", nil
		})
	}
}

// sweepPage collects one page of a queue's invocations. It returns the start of the next page, or "".
//
// It skips the IDs that are too young. A release before 0.5 under a wrong clock may have left a queue's IDs in the
// future, where they say nothing about age. The hourly pass reads all invocations of such a queue.
func (c *Controller) sweepPage(q *queue, from string, hourly bool) string {
	p := c.Catalog.projects[q.function.Project]
	old, purge := c.clusterNow.Add(-p.Retention), c.Catalog.readyToPurge(p)
	readsAll := hourly && q.stats.Sequence > c.clusterNow.Add(unusedTTL)
	if p.Deleted == 0 && !readsAll {
		from = max(from, taskKey(tasks.NewID(q.function.Queue, old, 0)))
	}
	page := c.store.page(taskPrefix+q.function.Queue.Prefix(), from, pageSize)
	for _, r := range page.Records {
		from = r.Key + "\x00"
		var v *tasks.Invocation
		switch {
		case !c.store.check(decode(r, &v)):
		case v.Ended != 0 && v.Awaited:
			c.wakeWaiters(v)
			c.triggerGC()
		case v.Ended != 0 && (purge || cmp.Or(v.RetainedFrom, v.Ended) < old && !c.parentNeedsResult(v)):
			c.deleteInvocation(q, v)
		case v.Ended == 0 && (v.Cancelled == 0 || v.Asleep() || v.CanUndo) && p.Deleted != 0:
			c.change(v, c.cancel)
		}
	}
	if page.More {
		return from
	}
	q.dropValues(purge, c.clusterNow)
	return ""
}

// parentNeedsResult reports whether v has an open parent that has slept. Such a parent rereads its children's results each time it wakes.
func (c *Controller) parentNeedsResult(v *tasks.Invocation) bool {
	parent := c.loadAny(v.Parent)
	return parent != nil && parent.Ended == 0 && (parent.Asleep() || slices.ContainsFunc(parent.Attempts, func(a tasks.Attempt) bool { return a.Wakes > 0 }))
}

func (c *Controller) deleteInvocation(q *queue, v *tasks.Invocation) {
	if v.Extras {
		c.store.removeAll(extrasOf(v.ID))
	}
	c.store.reserve()
	c.store.remove(stateKey(v))
	c.store.replace(movedKey(v), "")
	c.store.remove(taskKey(v.ID))
	if v.Key != "" && c.store.holderOfKey(q.function, v.Key) == v.ID { // SendOrStart passes a key on
		c.store.remove(idempotencyKey(q.function, v.Key))
	}
}

// dropValues deletes the stored values whose last use precedes the oldest remaining invocation.
func (q *queue) dropValues(all bool, now tasks.Time) {
	number, needed := q.function.Queue, now.Add(-unusedTTL) // values used since then are kept
	for r := range q.store.all(usePrefix + number.Prefix()) {
		var used tasks.Time
		switch {
		case !q.store.check(decode(r, &used)), !all && used >= needed:
		case q.store.has(taskPrefix+number.Prefix(), taskKey(tasks.NewID(number, used, 0))):
			needed = used
		default:
			q.store.remove(r.Key)
			q.store.remove(valuePrefix + strings.TrimPrefix(r.Key, usePrefix))
		}
	}
}

func (c *Controller) dropVersion(v *tasks.Version) {
	if c.Catalog.versions[v.ID] != v || !c.Catalog.readyToPurge(c.Catalog.projects[v.Project]) && !c.Catalog.superseded(v, c.now) {
		return
	}
	for _, f := range v.Functions {
		if c.store.has(taskPrefix+f.Queue.Prefix(), "") || c.store.has(usePrefix+f.Queue.Prefix(), "") || c.store.has(movedPrefix+f.Queue.Prefix(), "") {
			return
		}
	}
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
	c.Catalog.locked(func() { delete(c.Catalog.versions, v.ID) })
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
		c.metrics.forget(name)
	}
}
