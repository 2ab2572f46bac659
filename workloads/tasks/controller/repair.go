package controller

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"time"

	"yr/pkg/yr"
	"yr/workloads/pool"
	"yr/workloads/tasks"
)

// Pausing, and moving invocations to corrected code.

// How often the worker of a dry run is started while there is no room, and the delay between the starts.
// dryRunWait is how long a dry run waits for room, unless a machine is starting.
const dryRunWait = 8 * time.Second

// Pause pauses or resumes an invocation.
func (c *Controller) Pause(ctx context.Context, id tasks.ID, paused bool) (*tasks.Invocation, error) {
	return c.Change(ctx, id, func(v *tasks.Invocation, _ tasks.Time) error { return v.Pause(paused) })
}

// PauseFunction pauses or resumes all invocations of a queue's function, in all versions.
func (c *Controller) PauseFunction(ctx context.Context, number tasks.Queue, paused bool) (*tasks.Project, error) {
	q := c.Catalog.queue(number)
	if q == nil {
		return nil, tasks.ErrNoVersion
	}
	return c.changeProject(ctx, q.function.Project, func(p *tasks.Project) {
		p.Paused = slices.DeleteFunc(slices.Clone(p.Paused), func(name string) bool { return name == q.function.Name })
		if paused {
			p.Paused = append(p.Paused, q.function.Name)
		}
	})
}

// Move replays each journal against the target version, and moves the invocations whose replay takes the same path.
func (c *Controller) Move(ctx context.Context, m tasks.Move) ([]tasks.Moved, error) {
	if m.DryRun && m.Force {
		return nil, tasks.Invalid("force skips the dry run; give only one of the two")
	}
	if err := tasks.CheckRange("the number of ids", len(m.IDs), 1, tasks.MaxMoves); err != nil {
		return nil, err
	}
	to, all, err := c.readMove(ctx, m)
	if err != nil {
		return nil, err
	}
	problems := map[tasks.ID]error{}
	var work []Work
	for _, v := range all {
		problems[v.ID] = v.Clone().Move(to.Queue)
		strict := false // a task must not move to an edition that would stop it for what is only a warning now
		if from := c.Catalog.queue(v.Queue()); from != nil && problems[v.ID] == nil && !m.Force {
			problems[v.ID] = v.CheckUnfinishedSteps(from.function, to)
			strict = to.Policy.Strict && from.function.Edition() != to.Edition()
		}
		hasValues := len(v.Attempts) > 0 || len(v.Input) > 0 || v.Extras
		if problems[v.ID] == nil && !m.Force && hasValues {
			work = append(work, Work{ID: v.ID, Attempt: max(1, len(v.Attempts)), Input: v.Input, Round: v.Round, Strict: strict})
			problems[v.ID] = errors.New("the worker of the dry run did not answer")
		}
	}
	updates, err := c.dryRun(ctx, to, work)
	if err != nil {
		return nil, yr.E("dry run", yr.UserCodeLoad, "version %s could not replay the journals within %v, and nothing was moved: %v", to.Version, RequestTimeout, err)
	}
	for _, n := range updates {
		problems[n.ID] = nil
		if n.Outcome != tasks.Succeeded {
			problems[n.ID] = errors.New(cmp.Or(n.Error, "the replay did not reach the end of the journal"))
		}
	}
	return call(ctx, c, func() (results []tasks.Moved, _ error) {
		for _, tried := range all {
			result, err := tasks.Moved{ID: tried.ID, Version: to.Version}, problems[tried.ID]
			if err == nil && !m.DryRun {
				err = c.move(tried, to.Queue)
			}
			if err != nil {
				result.Error = err.Error()
			}
			results = append(results, result)
		}
		return results, nil
	})
}

// readMove looks up the target function and the invocations of a move.
func (c *Controller) readMove(ctx context.Context, m tasks.Move) (to *tasks.Function, all []*tasks.Invocation, _ error) {
	for _, id := range m.IDs {
		v, err := c.Reader.Get(ctx, id)
		if err != nil {
			return nil, nil, err
		}
		q := c.Catalog.queue(id.Queue())
		if q != nil && to == nil {
			if to, err = c.Catalog.inVersion(q.function, m.To); err != nil {
				return nil, nil, err
			}
		}
		if q == nil || q.function.Project != to.Project || q.function.Name != to.Name {
			return nil, nil, tasks.Invalid("task %s is of another function than the first; move one function's tasks at a time", id)
		}
		if !canMove(q.function, to) {
			return nil, nil, tasks.Invalid("task %s cannot be moved to version %s: both must be of yr.task, and of one tenant", id, to.Version)
		}
		all = append(all, v)
	}
	return to, all, nil
}

func canMove(from, to *tasks.Function) bool {
	a, b := &from.Environment, &to.Environment
	return a.Runner != "stock" && a.Runner == b.Runner && a.Tenant == b.Tenant
}

// dryRun replays journals in a temporary worker, which starts even in a full cluster.
func (c *Controller) dryRun(ctx context.Context, f *tasks.Function, work []Work) ([]Update, error) {
	if len(work) == 0 {
		return nil, nil
	}
	code, _, err := c.opt.Records.Get(ctx, codePrefix+f.Version)
	if err != nil {
		return nil, err
	}
	if current := c.Catalog.CurrentRelease(f.Project); current != nil && current.ID != f.Version {
		f = withSecrets(f, current.Secrets)
	}
	launch := Launch{Function: f, Code: code.Value, Key: KeyPrefix + rand.Text(), Term: c.term, Overcommit: c.opt.Node}
	var host Host
	// A start does not overcommit if the scheduler has seen room, and another worker may take that room first.
	err = pool.AwaitRoom(ctx, dryRunWait, func(ctx context.Context) error {
		host, err = c.opt.Hosts.Start(ctx, launch)
		return err
	})
	if err != nil {
		return nil, err
	}
	defer host.Stop(c.ctx)
	return host.DryRun(ctx, work)
}

// move moves an invocation, unless its journal may have changed since it was read.
func (c *Controller) move(tried *tasks.Invocation, to tasks.Queue) error {
	old := c.load(tried.ID)
	switch {
	case c.Catalog.queues[to] == nil:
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
	c.store.reserve()
	c.save(old, v)
	return nil
}
