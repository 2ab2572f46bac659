package home

import (
	"strings"

	"yr/workloads/tasks"
)

// restore reads what is deployed in its share, and takes over the workers of the last home. It reads no backlog.
func (h *Home) restore() {
	for r := range h.all(projectPrefix) {
		if p := new(tasks.Project); h.check(decode(r, p)) && h.owns(p.Name) {
			h.projects[p.Name] = p
		}
	}
	for r := range h.all(versionPrefix) {
		if v := new(tasks.Version); h.check(decode(r, v)) && h.owns(v.Project) {
			h.install(v)
		}
	}
	for r := range h.all(tallyPrefix) {
		var t tally
		if q := h.queues[queueIn(r.Key)]; q != nil && h.check(decode(r, &t)) {
			if q.tally = t; t.Open > 0 {
				q.rest, h.active[q] = q.prefix, true
			}
		}
	}
	h.restoreGroups()
	handed := map[string][]tasks.ID{}
	for r := range h.all(workerPrefix) {
		var ids []tasks.ID
		if h.check(decode(r, &ids)) && !h.isForeign(ids[0]) {
			handed[strings.TrimPrefix(r.Key, workerPrefix)] = ids
		}
	}
	found, err := h.opt.Hosts.Find(h.life)
	h.check(err)
	for _, f := range found {
		if _, other := h.elsewhere(f.Queue); !other {
			h.inherit(f, handed[f.ID])
		}
		delete(handed, f.ID)
	}
	for instance, ids := range handed {
		h.bury(instance, ids)
	}
}

// inherit adopts a worker of the last home, with those of the attempts last handed to it that have not ended.
func (h *Home) inherit(f Found, ids []tasks.ID) {
	q := h.queues[f.Queue]
	if q == nil {
		h.reserve()
		h.remove(workerPrefix + f.ID)
		h.working.Go(func() {
			if host, err := h.opt.Hosts.Adopt(h.life, f, h.term); err == nil {
				host.Stop(h.life)
			}
		})
		return
	}
	w := h.newWorker(q, f.Key)
	w.found, w.id = &f, f.ID
	for _, id := range ids {
		if v := h.load(id); v != nil && v.State == tasks.Running && v.Last().Worker == w.id {
			h.running[id], w.handed = v, append(w.handed, id)
		}
	}
	if w.sent = w.handed != nil; w.sent {
		h.busy[q.limit]++
		w.Begin()
	}
	h.active[q] = true
	q.pool.Add(w)
}

// bury ends a worker of the last home that cannot be adopted, and then its attempts. Until then it counts against its function's concurrency.
func (h *Home) bury(instance string, ids []tasks.ID) {
	q := h.queues[ids[0].Queue()]
	if q == nil {
		h.reserve()
		h.remove(workerPrefix + instance)
		return
	}
	h.busy[q.limit]++
	h.working.Go(func() {
		h.opt.Hosts.End(h.life, q.f, instance)
		h.post(func() {
			for _, id := range ids {
				if v := h.load(id); v != nil && v.State == tasks.Running && v.Last().Worker == instance {
					h.change(v, func(v *tasks.Invocation) {
						if v.Last().Started == 0 {
							v.TakeBack()
						} else {
							v.End(&h.queues[v.Queue()].f.Policy, tasks.Lost, "its worker was stopped or lost with its node", h.now)
						}
					})
				}
			}
			h.remove(workerPrefix + instance)
			h.release(q)
		})
	})
}
