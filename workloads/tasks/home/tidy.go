package home

import (
	"slices"
	"strings"
	"time"

	"yr/pkg/packages"
	"yr/workloads/tasks"
)

// What is no longer needed goes, a page at a time: old invocations, their values and versions, deleted projects.
const (
	tidyEvery                = time.Minute
	keepUnused tasks.Seconds = 3600 // a value or a declared version: its program is about to start something
)

func (h *Home) tidySoon() {
	select {
	case h.untidy <- struct{}{}:
	default:
	}
}

func (h *Home) keepTidy() {
	var renewed time.Time
	for h.life.Err() == nil {
		renew := time.Since(renewed) > time.Hour
		if renew {
			renewed = time.Now()
		}
		for _, p := range h.Projects() {
			for _, v := range h.Versions(p.Name) {
				for _, f := range v.Functions {
					h.walk(f.Queue, h.indexPage)
					h.walk(f.Queue, h.sweepPage)
					if uri := f.Environment.WorkingDir; renew && packages.IsStored(uri) {
						_, _ = h.opt.Packages.Find(h.life, uri) // which keeps it for days
					}
				}
			}
			for _, v := range h.Versions(p.Name) { // after all sweeps: a task of one version may have moved to another
				_ = h.do(h.life, func() error { h.dropVersion(v); return nil }) // or the next time
			}
			_ = h.do(h.life, func() error { h.dropProject(p.Name); return nil })
		}
		select {
		case <-h.life.Done():
		case <-h.untidy:
		case <-time.After(tidyEvery):
		}
	}
}

func (h *Home) walk(number tasks.Queue, page func(q *queue, from string) (next string)) {
	for next := taskPrefix; next != ""; {
		from := next
		next, _ = ask(h.life, h, func() (string, error) { return page(h.queues[number], from), nil })
	}
}

// sweepPage returns where the next page begins, or nothing.
func (h *Home) sweepPage(q *queue, from string) string {
	if q == nil {
		return ""
	}
	p := h.projects[q.f.Project]
	old, over := h.now.Add(-p.Retention), h.over(p)
	if p.Deleted == 0 {
		from = max(from, taskKey(tasks.NewID(q.f.Queue, old, 0)))
	}
	page := h.page(taskPrefix+q.f.Queue.Prefix(), from, atOnce)
	for _, r := range page.Records {
		from = r.Key + "\x00"
		var v *tasks.Invocation
		switch {
		case !h.check(decode(r, &v)):
		case v.Ended != 0 && v.Awaited:
			h.tellWaiters(v)
			h.tidySoon()
		case v.Ended != 0 && (over || v.Ended < old && !h.isAskedAgain(v)):
			h.forget(q, v)
		case v.Ended == 0 && (v.Cancelled == 0 || v.Asleep() || v.CanUndo) && p.Deleted != 0:
			h.change(v, h.cancel)
		}
	}
	if page.More {
		return from
	}
	h.dropValues(q, over)
	return ""
}

// isAskedAgain reports whether its parent sleeps, or has slept: that reads its children's results whenever it wakes.
func (h *Home) isAskedAgain(v *tasks.Invocation) bool {
	parent := h.peek(v.Parent)
	return parent != nil && parent.Ended == 0 && (parent.Asleep() || slices.ContainsFunc(parent.Attempts, func(a tasks.Attempt) bool { return a.Wakes > 0 }))
}

// over reports whether a project is being deleted, and all its invocations have ended.
func (h *Home) over(p *tasks.Project) bool {
	if p.Deleted == 0 {
		return false
	}
	for _, q := range h.queues {
		if q.f.Project == p.Name && q.tally.Open > 0 {
			return false
		}
	}
	return true
}

func (h *Home) forget(q *queue, v *tasks.Invocation) {
	if v.Extras {
		h.removeAll(extrasOf(v.ID))
	}
	h.reserve()
	h.remove(stateKey(v))
	h.replace(movedKey(v), "")
	if h.remove(taskKey(v.ID)); v.Key != "" {
		h.remove(keyKey(q.f, v.Key))
	}
}

func (h *Home) has(prefix, from string) bool { return len(h.page(prefix, from, 1).Records) > 0 }

// dropValues removes those that were last used before the oldest invocation that is left.
func (h *Home) dropValues(q *queue, all bool) {
	number, needed := q.f.Queue, h.now.Add(-keepUnused) // what was used since then stays
	for r := range h.all(usePrefix + number.Prefix()) {
		var used tasks.Time
		switch {
		case !h.check(decode(r, &used)), !all && used >= needed:
		case h.has(taskPrefix+number.Prefix(), taskKey(tasks.NewID(number, used, 0))):
			needed = used
		default:
			h.remove(r.Key)
			h.remove(valuePrefix + strings.TrimPrefix(r.Key, usePrefix))
		}
	}
}

// superseded reports whether nothing leads to a declared version any more.
func (h *Home) superseded(v *tasks.Version) bool {
	if !v.Declared || h.now.Since(v.Created) < keepUnused {
		return false
	}
	f := v.Functions[0]
	latest, _ := h.Latest(v.Project, f.Name)
	return latest != f && h.projects[v.Project].Schedules[f.Name].Queue != f.Queue
}

func (h *Home) dropVersion(v *tasks.Version) {
	if h.versions[v.ID] != v || !h.over(h.projects[v.Project]) && !h.superseded(v) {
		return
	}
	for _, f := range v.Functions {
		if h.has(taskPrefix+f.Queue.Prefix(), "") || h.has(usePrefix+f.Queue.Prefix(), "") || h.has(movedPrefix+f.Queue.Prefix(), "") {
			return
		}
	}
	for _, f := range v.Functions {
		q := h.queues[f.Queue]
		for _, w := range q.pool.All() {
			w.Retire()
		}
		h.reserve()
		h.remove(tallyPrefix + f.Queue.Prefix())
		delete(h.active, q)
		h.locked(func() { delete(h.queues, f.Queue) })
	}
	h.remove(codePrefix + v.ID)
	h.remove(versionPrefix + v.ID)
	h.locked(func() { delete(h.versions, v.ID) })
	for _, f := range v.Functions {
		h.reserve()
		h.remove(queueKey(f.Queue))
	}
}

func (h *Home) dropProject(name string) {
	if p := h.projects[name]; p != nil && p.Deleted != 0 && len(h.Versions(name)) == 0 {
		h.remove(projectPrefix + name)
		h.commit()
		h.locked(func() { delete(h.projects, name) })
		h.metrics.forget(name)
	}
}
