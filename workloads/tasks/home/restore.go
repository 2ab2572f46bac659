package home

import (
	"context"
	"strings"

	"yr/workloads/tasks"
)

// restore reads what is deployed, and settles with the workers of the last home. It reads no backlog.
func (h *Home) restore() {
	h.get(numberKey, &h.number)
	for r := range h.all(projectPrefix) {
		if p := new(tasks.Project); h.check(decode(r, p)) {
			h.projects[p.Name] = p
		}
	}
	for r := range h.all(versionPrefix) {
		if v := new(tasks.Version); h.check(decode(r, v)) {
			h.install(v)
		}
	}
	for _, q := range h.queues {
		if h.get(tallyPrefix+q.f.Queue.Prefix(), &q.tally) && q.tally.Open > 0 {
			q.rest, h.active[q] = q.prefix, true
		}
	}
	for r := range h.all(workerPrefix) {
		var ids []tasks.ID
		if h.check(decode(r, &ids)) {
			h.bury(strings.TrimPrefix(r.Key, workerPrefix), ids)
		}
	}
}

// bury ends a worker of the last home, and then its attempts. Until then it counts against its function's concurrency.
func (h *Home) bury(instance string, ids []tasks.ID) {
	q := h.queues[ids[0].Queue()]
	if q == nil {
		h.reserve()
		h.remove(workerPrefix + instance)
		return
	}
	h.busy[q.limit]++
	h.working.Go(func() {
		ctx, cancel := context.WithTimeout(h.life, leaseTime) // a node that is not reached has ended its workers by then
		defer cancel()
		h.opt.Hosts.End(ctx, q.f, instance)
		h.post(func() {
			for _, id := range ids {
				if v := h.load(id); v != nil && v.State == tasks.Running && v.Last().Worker == instance {
					h.change(v, func(v *tasks.Invocation) {
						if v.Last().Started == 0 {
							v.TakeBack()
						} else {
							v.End(&q.f.Policy, tasks.Lost, "the master that led its worker was stopped or lost", h.now)
						}
					})
				}
			}
			h.remove(workerPrefix + instance)
			h.release(q)
		})
	})
}
