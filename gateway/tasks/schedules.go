package tasks

// The routes of schedules.

import (
	"cmp"
	"context"
	"encoding/json"
	"math"
	"net/url"
	"slices"
	"strings"

	"yr/gateway/httpapi"
	"yr/workloads/tasks"
	"yr/workloads/tasks/controller"
)

func scheduleSearch(r Request) (s controller.ScheduleSearch, err error) {
	q := r.URL.Query()
	s.Project, s.Name = q.Get("project"), q.Get("name")
	s.FromProject, s.FromName, _ = strings.Cut(q.Get("from"), "/")
	if s.FromProject, err = url.PathUnescape(s.FromProject); err != nil {
		return s, tasks.Invalid("from %.80q: give PROJECT/NAME, with the project escaped as in a URL", q.Get("from"))
	}
	s.Limit, err = httpapi.Number(q, "limit", 0, 0, math.MaxInt32)
	return s, err
}

func schedules(r Request) (any, error) {
	search, err := scheduleSearch(r)
	if err != nil {
		return nil, err
	}
	tenant := tenantOf(r)
	return r.Controller.Catalog.Schedules(search, func(f *tasks.Function) bool { return owns(tenant, f) }), nil
}

func mergeSchedules(r Request, parts [][]byte) (any, error) {
	search, err := scheduleSearch(r)
	if err != nil {
		return nil, err
	}
	all := []tasks.ScheduleView{}
	for _, part := range parts {
		var some []tasks.ScheduleView
		if err := json.Unmarshal(part, &some); err != nil {
			return nil, err
		}
		all = append(all, some...)
	}
	from := tasks.ScheduleView{Project: search.FromProject, Name: search.FromName}
	all = slices.DeleteFunc(all, func(s tasks.ScheduleView) bool { // a master of 0.4.0 sends all its schedules
		return compareSchedules(s, from) < 0 || search.Name != "" && search.Name != s.Name
	})
	slices.SortFunc(all, compareSchedules)
	return all[:min(len(all), cmp.Or(search.Limit, len(all)))], nil
}

func compareSchedules(a, b tasks.ScheduleView) int {
	return cmp.Or(cmp.Compare(a.Project, b.Project), cmp.Compare(a.Name, b.Name))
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
