package cli

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"yr/gateway/client"
	"yr/workloads/tasks"
)

// ListSchedules shows the schedules of a project, or of all projects.
func ListSchedules(ctx context.Context, c *client.Client, query url.Values, out *Output) error {
	all, err := c.Schedules(ctx, query)
	if err != nil {
		return err
	}
	return out.Value(all, func() {
		var rows [][]any
		for _, s := range all {
			next := taskTime(s.Next)
			if s.Paused {
				next = "paused"
			}
			rows = append(rows, []any{
				brief(s.Project, tasks.MaxProjectName), brief(s.Name, 64), brief(s.Function+"("+s.Arguments+")", 60),
				brief(s.Cron, 60), next, string(s.Last),
			})
		}
		out.Table([]any{"PROJECT", "NAME", "TASK", "CRON", "NEXT", "LAST TASK"}, rows)
	})
}

// ChangeSchedule applies an action to the one schedule that is called name, or PROJECT/NAME. project may be empty.
func ChangeSchedule(ctx context.Context, c *client.Client, action client.ScheduleAction, project, name string, out *Output) error {
	var all []tasks.ScheduleView
	for own, more := name, true; more; _, own, more = strings.Cut(own, "/") { // both names may have slashes
		some, err := c.Schedules(ctx, url.Values{"project": {project}, "name": {own}})
		if err != nil {
			return err
		}
		all = append(all, slices.DeleteFunc(some, func(s tasks.ScheduleView) bool {
			return s.Name != own || own != name && s.Project+"/"+own != name
		})...)
	}
	if len(all) == 0 {
		return tasks.About(name, tasks.ErrNoSchedule)
	}
	if len(all) > 1 {
		return ambiguous(name, all[0].Project, all[1].Project)
	}
	s, err := c.ChangeSchedule(ctx, action, all[0].Project, all[0].Name)
	if err != nil {
		return err
	}
	return out.Value(s, func() {
		out.Printf("schedule %s %s\n", s.Project+"/"+s.Name, map[client.ScheduleAction]string{
			client.PauseSchedule:  "is paused",
			client.ResumeSchedule: "runs next at " + taskTime(s.Next),
			client.RunSchedule:    "has started task " + string(s.Last),
			client.DeleteSchedule: "is deleted; it returns if code that declares it is deployed again",
		}[action])
	})
}

func ambiguous(name, project, other string) error {
	return fmt.Errorf("the projects %q and %q both have %q; choose one with --project", project, other, name)
}
