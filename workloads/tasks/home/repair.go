package home

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"slices"

	"yr/pkg/yr"
	"yr/workloads/tasks"
)

// Pausing, and moving invocations to corrected code.

// Pause keeps an invocation from workers, or lets it have them again.
func (h *Home) Pause(ctx context.Context, id tasks.ID, paused bool) (*tasks.Invocation, error) {
	return h.Change(ctx, id, func(v *tasks.Invocation, _ tasks.Time) error { return v.Pause(paused) })
}

// PauseFunction does the same for all invocations of a queue's function, in all its versions.
func (h *Home) PauseFunction(ctx context.Context, number tasks.Queue, paused bool) (*tasks.Project, error) {
	q := h.queue(number)
	if q == nil {
		return nil, tasks.ErrNoVersion
	}
	return h.changeProject(ctx, q.f.Project, func(p *tasks.Project) {
		p.Paused = slices.DeleteFunc(slices.Clone(p.Paused), func(name string) bool { return name == q.f.Name })
		if paused {
			p.Paused = append(p.Paused, q.f.Name)
		}
	})
}

func (h *Home) isPaused(q *queue) bool {
	return slices.Contains(h.projects[q.f.Project].Paused, q.f.Name)
}

// Move replays each journal against the other code, and moves the invocations whose replay takes the same path.
func (h *Home) Move(ctx context.Context, m tasks.Move) ([]tasks.Moved, error) {
	if m.DryRun && m.Force {
		return nil, tasks.Invalid("force skips the dry run; give only one of the two")
	}
	if err := tasks.CheckRange("the number of ids", len(m.IDs), 1, tasks.MaxMoves); err != nil {
		return nil, err
	}
	to, all, err := h.readMove(ctx, m)
	if err != nil {
		return nil, err
	}
	problems := map[tasks.ID]error{}
	var work []Work
	for _, v := range all {
		if problems[v.ID] = v.Clone().Move(to.Queue); problems[v.ID] == nil && !m.Force && len(v.Attempts) > 0 {
			work = append(work, Work{ID: v.ID, Attempt: len(v.Attempts), Input: v.Input, Round: v.Round})
			problems[v.ID] = errors.New("the worker of the dry run did not answer")
		}
	}
	news, err := h.dryRun(ctx, to, work)
	if err != nil {
		return nil, yr.E("dry run", yr.UserCodeLoad, "version %s could not replay the journals within %v, and nothing was moved: %v", to.Version, Patience, err)
	}
	for _, n := range news {
		if problems[n.ID] = nil; n.Outcome != tasks.Succeeded {
			problems[n.ID] = errors.New(cmp.Or(n.Error, "the replay did not reach the end of the journal"))
		}
	}
	return ask(ctx, h, func() (answers []tasks.Moved, _ error) {
		for _, tried := range all {
			answer, err := tasks.Moved{ID: tried.ID, Version: to.Version}, problems[tried.ID]
			if err == nil && !m.DryRun {
				err = h.move(tried, to.Queue)
			}
			if err != nil {
				answer.Error = err.Error()
			}
			answers = append(answers, answer)
		}
		return answers, nil
	})
}

// readMove finds the target and the invocations.
func (h *Home) readMove(ctx context.Context, m tasks.Move) (to *tasks.Function, all []*tasks.Invocation, _ error) {
	for _, id := range m.IDs {
		v, err := h.Get(ctx, id)
		if err != nil {
			return nil, nil, err
		}
		q := h.queue(id.Queue())
		if q != nil && to == nil {
			if to, err = h.inVersion(q.f, m.To); err != nil {
				return nil, nil, err
			}
		}
		if q == nil || q.f.Project != to.Project || q.f.Name != to.Name {
			return nil, nil, tasks.Invalid("task %s is of another function than the first; move one function's tasks at a time", id)
		}
		if q.f.Environment.Runner == "stock" || q.f.Environment.Runner != to.Environment.Runner || q.f.Environment.Tenant != to.Environment.Tenant {
			return nil, nil, tasks.Invalid("task %s cannot be moved to version %s: both must be of yr.task, and of one tenant", id, to.Version)
		}
		all = append(all, v)
	}
	return to, all, nil
}

// inVersion finds a function in another version; without one, in the latest.
func (h *Home) inVersion(f *tasks.Function, version string) (*tasks.Function, error) {
	for _, v := range h.Versions(f.Project) {
		for _, other := range v.Functions {
			if other.Name == f.Name && cmp.Or(version, v.ID) == v.ID {
				return other, nil
			}
		}
	}
	return nil, tasks.About(version, tasks.ErrNoVersion)
}

// dryRun starts a worker of its own, even in a full cluster, and ends it.
func (h *Home) dryRun(ctx context.Context, f *tasks.Function, work []Work) ([]News, error) {
	if len(work) == 0 {
		return nil, nil
	}
	code, _, err := h.opt.Records.Get(ctx, codePrefix+f.Version)
	if err != nil {
		return nil, err
	}
	host, err := h.opt.Hosts.Start(ctx, Launch{Function: f, Code: code.Value, Key: KeyPrefix + rand.Text(), Term: h.term, Beside: h.opt.Node})
	if err != nil {
		return nil, err
	}
	defer host.Stop(h.life)
	return host.DryRun(ctx, work)
}

// move moves an invocation, unless its journal may have changed since it was read.
func (h *Home) move(tried *tasks.Invocation, to tasks.Queue) error {
	old := h.load(tried.ID)
	switch {
	case h.queues[to] == nil:
		return tasks.ErrNoVersion
	case old == nil:
		return tasks.ErrNoInvocation
	case len(old.Attempts) != len(tried.Attempts), old.Last().Wakes != tried.Last().Wakes:
		return tasks.ErrChanged
	}
	v := old.Clone()
	if err := v.Move(to); err != nil {
		return err
	}
	h.reserve()
	h.save(old, v)
	return nil
}
