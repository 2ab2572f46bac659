package controller

// The storage of schedules, and the operations on them. timers.go fires them.

import (
	"context"
	"maps"
	"strings"

	"yr/workloads/tasks"
)

// putProject adds a project to the next transaction. A master of 0.2.0 would run a schedule wrongly if it is paused,
// has arguments or is not named after its function. Such schedules are in a record which that release does not read.
func (cat *Catalog) putProject(p tasks.Project, hasFunctionName func(schedule string) bool) {
	plain, extended := map[string]tasks.Schedule{}, map[string]tasks.Schedule{}
	for name, s := range p.Schedules {
		if s.Paused || len(s.Input) > 0 || !hasFunctionName(name) {
			extended[name] = s
		} else {
			plain[name] = s
		}
	}
	p.Schedules = plain
	cat.store.put(projectPrefix+p.Name, encode(p))
	if len(extended) > 0 {
		cat.store.put(schedulePrefix+p.Name, encode(extended))
	} else {
		cat.store.remove(schedulePrefix + p.Name)
	}
}

// restoreSchedules adds the schedules that putProject has stored apart. A master of 0.2.0 may have replaced them since,
// or deleted their version.
func (cat *Catalog) restoreSchedules() {
	for r := range cat.store.all(schedulePrefix) {
		var all map[string]tasks.Schedule
		p := cat.projects[strings.TrimPrefix(r.Key, schedulePrefix)]
		if p == nil || p.Deleted != 0 || !cat.store.check(decode(r, &all)) {
			continue
		}
		maps.DeleteFunc(all, func(_ string, s tasks.Schedule) bool { return cat.queues[s.Queue] == nil })
		maps.Copy(all, p.Schedules)
		p.Schedules = all
	}
}

// setSchedule replaces a schedule. An empty Cron removes the schedule.
func (cat *Catalog) setSchedule(project, name string, s tasks.Schedule) {
	p := *cat.projects[project]
	all := map[string]tasks.Schedule{}
	maps.Copy(all, p.Schedules)
	all[name] = s
	if s.Cron == "" {
		delete(all, name)
	}
	p.Schedules = all
	cat.saveProject(p)
}

// Schedules lists the shard's schedules whose functions match, in no order.
func (cat *Catalog) Schedules(matches func(*tasks.Function) bool) []tasks.ScheduleView {
	views := []tasks.ScheduleView{}
	for _, p := range cat.Projects() {
		for name, s := range p.Schedules {
			if q := cat.queue(s.Queue); q != nil && matches(q.function) {
				views = append(views, s.View(name, q.function))
			}
		}
	}
	return views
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
		p := c.Catalog.projects[project]
		if p == nil || p.Schedules[name].Cron == "" {
			return none, tasks.About(project+"/"+name, tasks.ErrNoSchedule)
		}
		c.store.reserve()
		s, err := change(p.Schedules[name])
		if err != nil {
			return none, err
		}
		c.Catalog.setSchedule(project, name, s)
		return s.View(name, c.Catalog.queues[s.Queue].function), nil
	})
}

// wouldOverlap reports whether a schedule's function forbids a run because the last run is open.
func (c *Controller) wouldOverlap(s tasks.Schedule) bool {
	last := c.load(s.Last)
	return c.Catalog.queues[s.Queue].function.Policy.NoOverlap && last != nil && last.Ended == 0
}

func (c *Controller) beginScheduled(s tasks.Schedule) tasks.ID {
	return c.begin(c.Catalog.queues[s.Queue], tasks.Invocation{Input: s.Input, Call: tasks.Preview(s.Arguments)}).ID
}
