package home

import (
	"cmp"
	"context"
	"slices"

	"yr/workloads/tasks"
)

// HasWorker reports whether a key is that of a living worker, of any home.
func (h *Home) HasWorker(ctx context.Context, key string) (bool, error) {
	h.mu.RLock()
	own := h.workers[key] != nil
	h.mu.RUnlock()
	if own || h.share == Whole {
		return own, nil
	}
	found, err := h.opt.Hosts.Find(ctx)
	at := slices.IndexFunc(found, func(f Found) bool { return f.Key == key })
	if err != nil || at < 0 {
		return false, err
	}
	f, err := h.foreign(ctx, found[at].Queue)
	return f != nil, err
}

// Report takes news from a host that is at work, and answers with what it must know of the attempts that it still has.
func (h *Home) Report(ctx context.Context, key string, news []News) (map[tasks.ID]Order, error) {
	return ask(ctx, h, func() (map[tasks.ID]Order, error) {
		w := h.workers[key]
		if w == nil {
			return nil, tasks.ErrNoWorker
		}
		h.hear(w, news)
		orders := map[tasks.ID]Order{}
		for _, id := range w.handed {
			if v := h.attempt(w, id); v != nil {
				orders[id] = Order{Stop: v.Last().ToldWhy, Children: v.Children}
			}
		}
		return orders, nil
	})
}

func (n *News) check() error {
	if !slices.Contains([]tasks.State{"", tasks.Succeeded, tasks.Failed, tasks.Stopped, tasks.Lost}, n.Outcome) {
		return tasks.Invalid("%.40q is no outcome", n.Outcome)
	}
	if n.Sleep != nil && encode(n.Sleep) == nil {
		return tasks.Invalid("the names of events must be UTF-8")
	}
	if n.Restart != nil && len(n.Restart.Input) > tasks.MaxInput {
		return tasks.CheckRange("the size of the input", len(n.Restart.Input), 0, tasks.MaxInput)
	}
	return cmp.Or(checkStep(n.Described), tasks.CheckRange("the size of a result", max(len(n.Output), len(n.Returned), len(n.Log)), 0, tasks.MaxOutput))
}

func (h *Home) hear(w *worker, news []News) {
	for _, n := range news {
		v := h.attempt(w, n.ID)
		if v == nil {
			continue
		}
		if err := n.check(); err != nil {
			n = News{Outcome: tasks.Failed, Error: err.Error()}
		}
		if len(n.Log) > 0 {
			v = h.withExtras(v)
			h.put(logOf(v.ID, len(v.Attempts))+sortable(v.Last().Logged+n.LogEnd), n.Log)
		}
		if n.Warning != "" || n.Undo && !v.CanUndo {
			v = h.change(v, func(v *tasks.Invocation) {
				if v.CanUndo = v.CanUndo || n.Undo; n.Warning != "" {
					v.Warn(n.Warning)
				}
			})
		}
		if n.Step != "" || n.Described != nil {
			v = h.withExtras(v)
			h.keepStep(v.ID, n.Step, n.Returned, n.Described)
		}
		switch {
		case n.Back:
			w.q.share = 1
			h.change(v, (*tasks.Invocation).TakeBack)
		case n.Outcome != "" || len(n.Output) > 0:
			v = h.change(v, func(v *tasks.Invocation) {
				if n.Outcome != tasks.Lost {
					_ = v.Report(v.Last(), n.Outcome, n.Output, n.Error, h.now) // the first word counts
				}
				if n.Outcome == tasks.Succeeded && !v.Last().Undo {
					v.Result = tasks.Shown(n.Result)
				}
				ending := tasks.Ending{Outcome: n.Outcome, Why: cmp.Or(n.Error, "its process has ended"), Final: n.Final, Halted: n.Halted}
				if n.Remains {
					w.ending = ending
				} else if n.Outcome != "" {
					v.Finish(&w.q.f.Policy, ending, h.now)
				}
			})
		}
		if n.Sleep != nil && !n.Back && n.Outcome == "" {
			h.sleep(v, n.Sleep)
		} else if n.Restart != nil && !n.Back && n.Outcome == "" {
			h.restart(v, n.Restart)
		}
	}
}

// withExtras is called before a record is written for an invocation.
func (h *Home) withExtras(v *tasks.Invocation) *tasks.Invocation {
	if !v.Extras {
		v = h.change(v, func(v *tasks.Invocation) { v.Extras = true })
	}
	h.reserve()
	return v
}
