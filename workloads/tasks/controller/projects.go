package controller

import (
	"context"

	"yr/workloads/tasks"
)

// CreateProject creates a project. It fails if the name is taken.
func (c *Controller) CreateProject(ctx context.Context, name string) (*tasks.Project, error) {
	if err := tasks.CheckName("project", name, tasks.MaxProjectName); err != nil {
		return nil, err
	}
	return call(ctx, c, func() (*tasks.Project, error) {
		if c.Catalog.projects[name] != nil {
			return nil, tasks.About(name, tasks.ErrProjectExists)
		}
		return c.Catalog.newProject(name, c.now), nil
	})
}

// DeleteProject cancels a project's invocations. The project's records are deleted once all invocations have ended.
func (c *Controller) DeleteProject(ctx context.Context, name string) (*tasks.Project, error) {
	return c.changeProject(ctx, name, func(p *tasks.Project) {
		p.Deleted = c.now
		c.Catalog.replaceSchedules(name, nil)
	})
}

// SetRetention sets how long a project's invocations are kept after they end. It also applies to those that have already ended.
func (c *Controller) SetRetention(ctx context.Context, name string, retention tasks.Seconds) (*tasks.Project, error) {
	if err := tasks.CheckRange("retention, in seconds,", retention, 1, tasks.MaxSeconds); err != nil {
		return nil, err
	}
	return c.changeProject(ctx, name, func(p *tasks.Project) {
		if retention < p.Retention {
			c.auditWanted.Store(true)
		}
		p.Retention = retention
	})
}

func (c *Controller) changeProject(ctx context.Context, name string, change func(*tasks.Project)) (*tasks.Project, error) {
	return call(ctx, c, func() (*tasks.Project, error) {
		old, err := c.Catalog.Project(name)
		if err != nil {
			return nil, err
		}
		p := *old
		change(&p)
		defer c.triggerGC()
		return c.Catalog.WithSchedules(c.Catalog.saveProject(p)), nil
	})
}
