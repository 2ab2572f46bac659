package controller

import (
	"cmp"
	"context"
	"slices"

	"yr/workloads/tasks"
)

// HasWorker reports whether a key belongs to a live worker of this runner, in any shard.
func (c *Controller) HasWorker(ctx context.Context, key, runner string) (bool, error) {
	c.mu.RLock()
	w := c.workers[key]
	own := w != nil && w.q != nil && w.q.function.Environment.Runner == runner
	c.mu.RUnlock()
	if own || c.shard == Unsharded {
		return own, nil
	}
	found, err := c.opt.Hosts.Find(ctx)
	at := slices.IndexFunc(found, func(f Orphan) bool { return f.Key == key })
	if err != nil || at < 0 {
		return false, err
	}
	f, err := c.locator.remoteFunction(ctx, found[at].Queue)
	return f != nil && f.Environment.Runner == runner, err
}

// Report applies the updates of a busy host, and returns a directive for each attempt that the host still has.
func (c *Controller) Report(ctx context.Context, key string, updates []Update) (map[tasks.ID]Directive, error) {
	return call(ctx, c, func() (map[tasks.ID]Directive, error) {
		w := c.workers[key]
		if w == nil {
			return nil, tasks.ErrNoWorker
		}
		if err := c.checkReport(w, updates); err != nil {
			return nil, err
		}
		w.reports++
		c.applyUpdates(w, updates)
		directives := map[tasks.ID]Directive{}
		for _, id := range w.assigned {
			if v := w.attempt(id); v != nil {
				directives[id] = Directive{Stop: v.Last().StopReason, Children: v.Children}
			}
		}
		return directives, nil
	})
}

func (u *Update) check() error {
	if !slices.Contains([]tasks.State{"", tasks.Succeeded, tasks.Failed, tasks.Stopped, tasks.Lost}, u.Outcome) {
		return tasks.Invalid("%.40q is no outcome", u.Outcome)
	}
	if u.Sleep != nil && encode(u.Sleep) == nil {
		return tasks.Invalid("the names of events must be UTF-8")
	}
	if u.Restart != nil && len(u.Restart.Input) > tasks.MaxInput {
		return tasks.CheckRange("the size of the input", len(u.Restart.Input), 0, tasks.MaxInput)
	}
	return cmp.Or(checkStep(u.Described), u.Item.check(), tasks.CheckRange("the size of a result", max(len(u.Output), len(u.Returned), len(u.Log)), 0, tasks.MaxOutput))
}

func (c *Controller) applyUpdates(w *worker, updates []Update) {
	for _, u := range updates {
		v := w.attempt(u.ID)
		if v == nil {
			continue
		}
		if err := u.check(); err != nil {
			u = Update{Outcome: tasks.Failed, Error: err.Error()}
		}
		if len(u.Log) > 0 {
			v = c.withExtras(v)
			c.store.put(logOf(v.ID, len(v.Attempts))+sortable(v.Last().Logged+u.LogEnd), u.Log)
		}
		if u.Warning != "" || u.Undo && !v.CanUndo {
			v = c.change(v, func(v *tasks.Invocation) {
				v.CanUndo = v.CanUndo || u.Undo
				if u.Warning != "" {
					v.Warn(u.Warning)
				}
			})
		}
		if u.Step != "" || u.Described != nil || u.Item != nil {
			v = c.withExtras(v)
			c.store.putStep(v.ID, u.Step, u.Returned, u.Described)
		}
		if u.Item != nil {
			c.putItem(v, u.Item)
		}
		switch {
		case u.Unstarted:
			w.q.batchSize = 1
			c.change(v, (*tasks.Invocation).Unassign)
		case u.Outcome != "" || len(u.Output) > 0:
			v = c.change(v, func(v *tasks.Invocation) {
				if u.Outcome != tasks.Lost {
					_ = v.Report(v.Last(), u.Outcome, u.Output, u.Error, c.now) // the first reported outcome wins
				}
				if u.Outcome == tasks.Succeeded && !v.Last().Undo {
					v.Result = tasks.Preview(u.Result)
				}
				ending := tasks.Ending{
					Outcome: u.Outcome, Reason: cmp.Or(u.Error, "its process has ended"),
					Final: u.Final, Halted: u.Halted, NotUndone: u.NotUndone,
				}
				if u.StillRunning {
					w.endings[v.ID] = ending
				} else if u.Outcome != "" {
					v.Finish(&w.q.function.Policy, ending, c.now)
				}
			})
		}
		if u.Sleep != nil && !u.Unstarted && u.Outcome == "" {
			c.sleep(v, u.Sleep)
		} else if u.Restart != nil && !u.Unstarted && u.Outcome == "" {
			c.restart(v, u.Restart)
		}
	}
}

// withExtras sets Invocation.Extras. Call it before writing a record under extrasOf, so that the record is deleted with the invocation.
func (c *Controller) withExtras(v *tasks.Invocation) *tasks.Invocation {
	if !v.Extras {
		v = c.change(v, func(v *tasks.Invocation) { v.Extras = true })
	}
	c.store.reserve()
	return v
}
