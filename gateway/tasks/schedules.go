package tasks

// The routes of schedules.

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"yr/gateway/httpapi"
	"yr/workloads/tasks"
	"yr/workloads/tasks/controller"
)

func schedules(r Request) (any, error) {
	project, tenant := r.URL.Query().Get("project"), tenantOf(r)
	return sortSchedules(r.Controller.Catalog.Schedules(project, func(f *tasks.Function) bool {
		return owns(tenant, f)
	})), nil
}

func mergeSchedules(_ Request, parts [][]byte) (any, error) {
	all := []tasks.ScheduleView{}
	for _, part := range parts {
		var some []tasks.ScheduleView
		if err := json.Unmarshal(part, &some); err != nil {
			return nil, err
		}
		all = append(all, some...)
	}
	return sortSchedules(all), nil
}

func sortSchedules(all []tasks.ScheduleView) []tasks.ScheduleView {
	slices.SortFunc(all, func(a, b tasks.ScheduleView) int {
		return cmp.Or(cmp.Compare(a.Project, b.Project), cmp.Compare(a.Name, b.Name))
	})
	return all
}

type scheduleChange func(c *controller.Controller, ctx context.Context, project, name string) (tasks.ScheduleView, error)

// scheduleRoute returns the route that changes the schedule in ?project= and ?name=.
func scheduleRoute(change scheduleChange) valueRoute {
	return valueRoute{key: byFunction, serve: func(r Request) (any, error) {
		project, name := projectOf(r), r.URL.Query().Get("name")
		httpapi.SetAuditSubject(r.Context(), project+"/"+name)
		if err := checkProject(r, project); err != nil {
			return nil, err
		}
		return change(r.Controller, r.Context(), project, name)
	}}
}
