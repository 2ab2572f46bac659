package controller

// The tasks of an application. Each release is one version with all functions, and only the newest release is found
// by name.

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"yr/pkg/yr"
	"yr/workloads/tasks"
)

// Release replaces all functions and schedules of a project.
type Release struct {
	Project   string                     `json:"project"`
	Tenant    yr.Tenant                  `json:"tenant"`
	Sequence  int64                      `json:"sequence"` // see tasks.Version.Release
	Functions []*tasks.Function          `json:"functions"`
	Schedules map[string]ReleaseSchedule `json:"schedules"`
	Secrets   string                     `json:"secrets,omitempty"` // see tasks.Version.Secrets
}

// ReleaseSchedule is a schedule whose function has no queue yet.
type ReleaseSchedule struct {
	Function string         `json:"function"`
	Schedule tasks.Schedule `json:"schedule"`
}

func releaseID(project string, sequence int64) string {
	return "ver-" + digest(project, strconv.FormatInt(sequence, 10))
}

func (r *Release) version() *tasks.Version {
	id := releaseID(r.Project, r.Sequence)
	return &tasks.Version{
		Project: r.Project, ID: id, Release: r.Sequence, Tenant: r.Tenant, Secrets: r.Secrets, Functions: r.Functions,
	}
}

// Check reports why Activate would reject the release.
func (r *Release) Check(now time.Time) error {
	if slices.Contains(r.Functions, nil) {
		return tasks.Invalid("a function of the release is null")
	}
	size := 0
	for name, s := range r.Schedules {
		size += s.Schedule.Size(name)
	}
	if err := tasks.CheckSchedules(len(r.Schedules), size); err != nil {
		return err
	}
	v := r.version()
	errs := []error{tasks.CheckName("project", r.Project, tasks.MaxProjectName), checkVersion(v, tasks.MaxValue-size)}
	for name, s := range r.Schedules {
		_, err := s.Schedule.After(tasks.TimeOf(now))
		if f := v.Function(s.Function); f == nil {
			err = tasks.About(s.Function, tasks.ErrNoFunction)
		} else if err == nil {
			err = s.Schedule.CheckPeriod(f.Edition())
		}
		errs = append(errs, tasks.CheckName("schedule", name, tasks.MaxName), tasks.About("schedule "+name, err))
	}
	return errors.Join(errs...)
}

// Activate makes a release current in one transaction. It does nothing if that release or a later one is current.
// It does not check for disk space, because the application has already switched.
func (c *Controller) Activate(ctx context.Context, r Release) error {
	if r.Sequence <= 0 {
		return tasks.Invalid("the sequence of a release must be positive")
	}
	if err := r.Check(c.opt.Now()); err != nil {
		return err
	}
	schedules, now := map[string]tasks.Schedule{}, tasks.TimeOf(c.opt.Now())
	for name, declared := range r.Schedules {
		schedules[name], _ = declared.Schedule.After(now) // Check has parsed it
	}
	return c.do(ctx, func() error {
		if c.Catalog.projects[r.Project] == nil {
			c.Catalog.newProject(r.Project, c.now)
		}
		if err := c.Catalog.checkDeployable(r.Project); err != nil {
			return err
		}
		if current := c.Catalog.CurrentRelease(r.Project); current != nil && current.Release >= r.Sequence {
			return nil
		}
		v := r.version()
		c.numberVersion(v, true)
		for name, s := range schedules {
			s.Queue = v.Function(r.Schedules[name].Function).Queue
			schedules[name] = s.Replacing(c.Catalog.schedules[r.Project].byName[name])
		}
		c.Catalog.replaceSchedules(r.Project, schedules)
		c.Catalog.putProject(*c.Catalog.projects[r.Project], v)
		c.saveVersion(v)
		return nil
	})
}

// CurrentRelease returns the version of a project's newest release, or nil if the project is not an application's.
func (cat *Catalog) CurrentRelease(project string) *tasks.Version {
	cat.mu.RLock()
	defer cat.mu.RUnlock()
	return cat.current[project]
}

// findCurrentRelease updates cat.current after the deletion of a version. The caller holds mu.
func (cat *Catalog) findCurrentRelease(project string) {
	delete(cat.current, project)
	for _, v := range cat.versions {
		cat.noteRelease(v)
	}
}

// noteRelease makes a version current if it is its project's newest release. The caller holds mu.
func (cat *Catalog) noteRelease(v *tasks.Version) {
	if current := cat.current[v.Project]; v.Release != 0 && (current == nil || v.Release > current.Release) {
		cat.current[v.Project] = v
	}
}

// InRelease returns a function of a release. It returns nil if that release is not active yet, or has been deleted.
func (cat *Catalog) InRelease(project, name string, sequence int64) *tasks.Function {
	cat.mu.RLock()
	defer cat.mu.RUnlock()
	if v := cat.versions[releaseID(project, sequence)]; v != nil {
		return v.Function(name)
	}
	return nil
}

// isReplaced reports whether a later release has existed for so long that no service of v's release still runs.
func (cat *Catalog) isReplaced(v *tasks.Version, now tasks.Time) bool {
	return slices.ContainsFunc(cat.Versions(v.Project), func(later *tasks.Version) bool {
		return later.Release > v.Release && now.Since(later.Created) >= unusedTTL
	})
}
