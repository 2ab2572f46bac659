package controller

// The operations on schedules. schedulestore.go stores them, and timers.go fires them.

import (
	"context"
	"maps"
	"slices"

	"yr/workloads/tasks"
)

// scheduleList has a project's schedules in the order of lists.
type scheduleList struct {
	byName map[string]tasks.Schedule
	names  []string // sorted
}

func (l *scheduleList) update(name string, s tasks.Schedule) {
	assignSchedule(l.byName, name, s)
	switch at, found := slices.BinarySearch(l.names, name); {
	case found && s.Cron == "":
		l.names = slices.Delete(l.names, at, at+1)
	case !found && s.Cron != "":
		l.names = slices.Insert(l.names, at, name)
	}
}

// ScheduleSearch selects schedules. A zero field does not restrict them.
type ScheduleSearch struct {
	Project, Name         string
	FromProject, FromName string // the first schedule to consider
	Limit                 int
}

// Schedules lists the schedules whose functions match, by project and name.
func (cat *Catalog) Schedules(search ScheduleSearch, matches func(*tasks.Function) bool) []tasks.ScheduleView {
	cat.mu.RLock()
	defer cat.mu.RUnlock()
	views, projects := []tasks.ScheduleView{}, []string{search.Project}
	if search.Project == "" {
		projects = slices.Sorted(maps.Keys(cat.schedules))
	}
	for _, project := range projects {
		set := cat.schedules[project]
		if set == nil || project < search.FromProject {
			continue
		}
		names := set.committed.names
		if search.Name != "" {
			names = []string{search.Name}
		}
		if project == search.FromProject {
			at, _ := slices.BinarySearch(names, search.FromName)
			names = names[at:]
		}
		for _, name := range names {
			s := set.committed.byName[name]
			if q := cat.queues[s.Queue]; q != nil && matches(q.function) {
				views = append(views, s.View(name, q.function))
				if len(views) == search.Limit {
					return views
				}
			}
		}
	}
	return views
}

// WithSchedules returns a copy of a project that has its schedules. The catalog's own projects have none.
func (cat *Catalog) WithSchedules(p *tasks.Project) *tasks.Project {
	cat.mu.RLock()
	defer cat.mu.RUnlock()
	whole := *p
	if set := cat.schedules[p.Name]; set != nil && len(set.committed.byName) > 0 {
		whole.Schedules = maps.Clone(set.committed.byName)
	}
	return &whole
}

// checkRoom fails if a schedule would take its project beyond the limits.
func (set *scheduleSet) checkRoom(name string, s tasks.Schedule) error {
	old, exists := set.byName[name]
	count, growth := len(set.byName), s.Size(name)-old.Size(name)
	if growth <= 0 {
		return nil
	}
	if !exists {
		count++
	}
	return tasks.CheckSchedules(count, set.bytes+growth)
}

// PauseSchedule stops a schedule from starting tasks. Later deployments keep the pause.
func (c *Controller) PauseSchedule(ctx context.Context, project, name string) (tasks.ScheduleView, error) {
	return c.changeSchedule(ctx, project, name, func(s tasks.Schedule) (tasks.Schedule, error) {
		s.Paused = true
		return s, nil
	})
}

// ResumeSchedule ends a pause. The times during the pause cause no run.
func (c *Controller) ResumeSchedule(ctx context.Context, project, name string) (tasks.ScheduleView, error) {
	return c.changeSchedule(ctx, project, name, func(s tasks.Schedule) (tasks.Schedule, error) {
		if !s.Paused {
			return s, nil
		}
		s.Paused = false
		return s.After(c.now)
	})
}

// RunSchedule starts a schedule's task now, even during a pause. The next time stays as it is.
func (c *Controller) RunSchedule(ctx context.Context, project, name string) (tasks.ScheduleView, error) {
	return c.changeSchedule(ctx, project, name, func(s tasks.Schedule) (tasks.Schedule, error) {
		if c.wouldOverlap(s) {
			return s, tasks.About(s.Last, tasks.ErrOverlap)
		}
		if err := c.checkSpace(c.Catalog.queues[s.Queue].function, len(s.Input)+recordOverhead); err != nil {
			return s, err
		}
		s.Last = c.beginScheduled(s)
		return s, nil
	})
}

// DeleteSchedule removes a schedule until it is deployed again. Tasks that it has started continue.
func (c *Controller) DeleteSchedule(ctx context.Context, project, name string) (tasks.ScheduleView, error) {
	return c.changeSchedule(ctx, project, name, func(s tasks.Schedule) (tasks.Schedule, error) {
		s.Cron, s.Next = "", 0
		return s, nil
	})
}

func (c *Controller) changeSchedule(
	ctx context.Context, project, name string, change func(tasks.Schedule) (tasks.Schedule, error),
) (tasks.ScheduleView, error) {
	return call(ctx, c, func() (none tasks.ScheduleView, _ error) {
		set := c.Catalog.schedules[project]
		if set == nil || set.byName[name].Cron == "" {
			return none, tasks.About(project+"/"+name, tasks.ErrNoSchedule)
		}
		c.store.reserve()
		s, err := change(set.byName[name])
		if err != nil {
			return none, err
		}
		c.Catalog.setSchedule(project, name, s)
		return s.View(name, c.Catalog.queues[s.Queue].function), nil
	})
}

// wouldOverlap reports whether a schedule or its function forbids a run because the last run is open.
func (c *Controller) wouldOverlap(s tasks.Schedule) bool {
	forbidden := c.Catalog.queues[s.Queue].function.Policy.NoOverlap
	if s.Overlap != nil {
		forbidden = !*s.Overlap
	}
	return forbidden && isOpen(c.load(s.Last))
}

// fewSchedules is how many schedules a project may have for pileUpWarning to be worth a read of the records at each run.
const fewSchedules = 100

const pileUpWarning = "RunsPileUp: this run began before the schedule's last run had ended. " +
	"Set overlap=False for the task to skip such times, or overlap = true in [tool.yr.schedules.NAME] to allow them."

func (c *Controller) beginScheduled(s tasks.Schedule) tasks.ID {
	q, v := c.Catalog.queues[s.Queue], tasks.Invocation{Input: s.Input, Call: tasks.Preview(s.Arguments)}
	last := c.running[s.Last]
	if len(c.Catalog.schedules[q.function.Project].byName) <= fewSchedules {
		last = c.load(s.Last)
	}
	if s.Overlap == nil && isOpen(last) {
		v.Warn(pileUpWarning)
		if !slices.Contains(last.Warnings, pileUpWarning) {
			c.opt.Log.Warn().Str("project", q.function.Project).Str("task", q.function.Name).
				Msg("the runs of a schedule pile up; overlap=False skips a time while the last run is open")
		}
	}
	return c.begin(q, v).ID
}
