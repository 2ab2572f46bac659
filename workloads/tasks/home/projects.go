package home

import (
	"context"
	"maps"
	"slices"

	"yr/workloads/tasks"
)

// Projects lists them, the newest first.
func (h *Home) Projects() []*tasks.Project {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return slices.SortedFunc(maps.Values(h.projects), tasks.NewestFirst)
}

// Project finds one.
func (h *Home) Project(name string) (*tasks.Project, error) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if p := h.projects[name]; p != nil {
		return p, nil
	}
	return nil, tasks.About(name, tasks.ErrNoProject)
}

// CreateProject makes one that does not exist.
func (h *Home) CreateProject(ctx context.Context, name string) (*tasks.Project, error) {
	if err := tasks.CheckName("project", name, tasks.MaxProjectName); err != nil {
		return nil, err
	}
	return ask(ctx, h, func() (*tasks.Project, error) {
		if h.projects[name] != nil {
			return nil, tasks.About(name, tasks.ErrProjectExists)
		}
		return h.newProject(name), nil
	})
}

func (h *Home) newProject(name string) *tasks.Project {
	return h.saveProject(tasks.Project{Name: name, Created: h.now, Retention: tasks.DefaultRetention})
}

// DeleteProject has its invocations cancelled, and everything of it removed when they have ended.
func (h *Home) DeleteProject(ctx context.Context, name string) (*tasks.Project, error) {
	return h.changeProject(ctx, name, func(p *tasks.Project) { p.Deleted, p.Schedules = h.now, nil })
}

// Retain says how long the invocations of a project are kept after their end, also those that have ended.
func (h *Home) Retain(ctx context.Context, name string, retention tasks.Seconds) (*tasks.Project, error) {
	if err := tasks.CheckRange("retention, in seconds,", retention, 1, tasks.MaxSeconds); err != nil {
		return nil, err
	}
	return h.changeProject(ctx, name, func(p *tasks.Project) { p.Retention = retention })
}

func (h *Home) changeProject(ctx context.Context, name string, change func(*tasks.Project)) (*tasks.Project, error) {
	return ask(ctx, h, func() (*tasks.Project, error) {
		old, err := h.Project(name)
		if err != nil {
			return nil, err
		}
		p := *old
		change(&p)
		defer h.tidySoon()
		return h.saveProject(p), nil
	})
}

func (h *Home) saveProject(p tasks.Project) *tasks.Project {
	h.put(projectPrefix+p.Name, encode(p))
	h.commit()
	h.locked(func() { h.projects[p.Name] = &p })
	return &p
}

// schedule replaces that of a function; one without Cron is none.
func (h *Home) schedule(f *tasks.Function, s tasks.Schedule) {
	p := *h.projects[f.Project]
	all := map[string]tasks.Schedule{}
	maps.Copy(all, p.Schedules)
	if all[f.Name] = s; s.Cron == "" {
		delete(all, f.Name)
	}
	p.Schedules = all
	h.saveProject(p)
}
