package controller

import (
	"maps"
	"strings"

	"yr/workloads/tasks"
)

// restore loads the shard's projects and versions, and adopts the previous controller's workers. It does not read the backlog.
func (c *Controller) restore() {
	for r := range c.store.all(projectPrefix) {
		if p := new(tasks.Project); c.store.check(decode(r, p)) && c.locator.owns(p.Name) {
			c.Catalog.projects[p.Name] = p
		}
	}
	for r := range c.store.all(versionPrefix) {
		if v := new(tasks.Version); c.store.check(decode(r, v)) && c.locator.owns(v.Project) {
			c.install(v)
		}
	}
	for project := range c.Catalog.current {
		c.Catalog.followCurrentRelease(project)
	}
	maps.Copy(c.index.unsurveyed, c.Catalog.queues)
	c.Catalog.restoreSchedules()
	for r := range c.store.all(statsPrefix) {
		var t queueStats
		if q := c.Catalog.queues[queueIn(r.Key)]; q != nil && c.store.check(decode(r, &t)) {
			q.stats = t
			c.openTotal.Add(int64(t.Open))
			if t.Open > 0 {
				q.unloadedFrom, c.active[q] = q.prefix, true
			}
		}
	}
	c.restoreGroups()
	assigned := map[string][]tasks.ID{}
	for r := range c.store.all(workerPrefix) {
		var ids []tasks.ID
		if c.store.check(decode(r, &ids)) && !c.locator.isRemote(ids[0]) {
			assigned[strings.TrimPrefix(r.Key, workerPrefix)] = ids
		}
	}
	found, err := c.opt.Hosts.Find(c.ctx)
	c.store.check(err)
	for _, f := range found {
		if _, other := c.locator.remoteShard(f.Queue); !other {
			c.adoptWorker(f, assigned[f.ID])
		}
		delete(assigned, f.ID)
	}
	for instance, ids := range assigned {
		c.reapWorker(instance, ids)
	}
}

// adoptWorker takes over a worker of the previous controller, along with its unfinished attempts.
func (c *Controller) adoptWorker(f Orphan, ids []tasks.ID) {
	q := c.Catalog.queues[f.Queue]
	if q == nil {
		c.store.reserve()
		c.store.remove(workerPrefix + f.ID)
		c.wg.Go(func() {
			if host, err := c.opt.Hosts.Adopt(c.ctx, f, c.term); err == nil {
				host.Stop(c.ctx)
			}
		})
		return
	}
	w := c.newWorker(q, f.Key)
	w.orphan, w.id, w.shared = &f, f.ID, f.Shared
	for _, id := range ids {
		if v := c.load(id); v != nil && v.State == tasks.Running && v.Last().Worker == w.id {
			c.running[id], w.assigned = v, append(w.assigned, id)
		}
	}
	w.sent = w.assigned != nil
	if w.sent {
		c.busy[q.limit] += w.concurrent()
		w.Begin()
	}
	c.active[q] = true
	q.pool.Add(w)
}

// reapWorker terminates a worker that cannot be adopted, and then ends its attempts. Until then, the worker counts against its function's
// concurrency.
func (c *Controller) reapWorker(instance string, ids []tasks.ID) {
	q := c.Catalog.queues[ids[0].Queue()]
	if q == nil {
		c.store.reserve()
		c.store.remove(workerPrefix + instance)
		return
	}
	concurrent := max(1, min(len(ids), q.function.Policy.WorkerConcurrency))
	reason := tasks.LossReason("its worker was stopped or lost with its node", concurrent)
	c.busy[q.limit] += concurrent
	c.wg.Go(func() {
		c.opt.Hosts.Terminate(c.ctx, q.function, instance)
		c.submit(func() {
			for _, id := range ids {
				if v := c.load(id); v != nil && v.State == tasks.Running && v.Last().Worker == instance {
					c.change(v, func(v *tasks.Invocation) {
						if v.Last().Started == 0 {
							v.Unassign()
						} else {
							v.End(&c.Catalog.queues[v.Queue()].function.Policy, tasks.Lost, reason, c.now)
						}
					})
				}
			}
			c.store.remove(workerPrefix + instance)
			for range concurrent {
				c.busy.release(q)
			}
		})
	})
}
