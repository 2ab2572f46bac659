package controller

// The tasks of earlier releases keep their code, and follow the current release's secrets and limits.

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"

	"yr/workloads/pool"
	"yr/workloads/tasks"
)

// followCurrentRelease gives the queues of all releases of a project the secrets and limits of the current release.
func (cat *Catalog) followCurrentRelease(project string) {
	current := cat.CurrentRelease(project)
	for _, v := range cat.Versions(project) {
		if v.Release == 0 {
			continue
		}
		for _, f := range v.Functions {
			q := cat.queues[f.Queue]
			q.limits = &cmp.Or(current.Function(f.Name), f).Policy
			q.newerSecrets = ""
			if own := f.Environment.Variables[pool.SecretsVariable]; own != "" && own != current.Secrets {
				q.newerSecrets = current.Secrets
			}
		}
	}
}

// withSecrets returns a function whose workers get newer values of its secrets, unless their ID is empty.
func withSecrets(f *tasks.Function, newer string) *tasks.Function {
	if newer == "" {
		return f
	}
	changed := *f
	changed.Environment.Variables = map[string]string{pool.NewerSecretsVariable: newer}
	maps.Copy(changed.Environment.Variables, f.Environment.Variables)
	return &changed
}

// retireOutdated stops the workers with replaced secrets, after the attempts that they already have.
func (q *queue) retireOutdated() {
	for _, w := range slices.Backward(q.pool.Ready) { // Retire deletes from the list
		if w.newerSecrets != q.newerSecrets {
			w.Retire()
		}
	}
}

// slotsForOtherVersions returns how many slots a busy shared worker leaves free. It would otherwise refill every slot
// before another version of the function could take one.
func (c *Controller) slotsForOtherVersions(q *queue) int {
	for other := range c.active {
		if other != q && other.limit == q.limit && len(other.head) > 0 {
			return 1
		}
	}
	return 0
}

// upgrade moves an invocation that has just restarted to the latest version, if either version asks for that.
func (cat *Catalog) upgrade(v *tasks.Invocation) {
	own := cat.queues[v.Queue()].function
	latest, err := cat.Latest(own.Project, own.Name)
	switch {
	case err != nil || !canMove(own, latest):
		if own.Policy.UpgradeOnRestart {
			v.Warn("NotUpgraded: the task restarted with its old code, because the latest version lacks its function. " +
				"Deploy the function again, or cancel the task.")
		}
	case latest.Queue != own.Queue && (own.Policy.UpgradeOnRestart || latest.Policy.UpgradeOnRestart):
		v.Moved = latest.Queue
	}
}

// Remaining counts the open tasks of an application that do not run its current release.
func (c *Controller) Remaining(ctx context.Context, project string) (tasks.Remaining, error) {
	return call(ctx, c, func() (tasks.Remaining, error) {
		current := c.Catalog.CurrentRelease(project)
		if current == nil {
			return tasks.Remaining{}, tasks.About(project, tasks.ErrNoProject)
		}
		r := tasks.Remaining{Current: current.ID, Tasks: []tasks.OpenTasks{}}
		for _, v := range c.Catalog.Versions(project) {
			for _, f := range v.Functions {
				if open := c.Catalog.queues[f.Queue].stats.Open; open > 0 && v != current {
					number, _ := strconv.Atoi(f.Environment.Variables[tasks.ReleaseVariable]) // a script has none
					r.Tasks = append(r.Tasks, tasks.OpenTasks{Release: number, Version: v.ID, Function: f.Name, Count: open})
				}
			}
		}
		return r, nil
	})
}
