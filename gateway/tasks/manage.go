package tasks

import (
	"cmp"
	"encoding/json"
	"math"
	"slices"
	"strings"

	"yr/gateway/httpapi"
	"yr/workloads/tasks"
	"yr/workloads/tasks/controller"
)

// The routes that inspect and manage tasks.

func limitOf(r Request) (int, error) {
	return httpapi.Number(r.URL.Query(), "limit", 100, 1, httpapi.MaxTaskPage)
}

func list(r Request) (any, error) {
	q := r.URL.Query()
	limit, err := limitOf(r)
	if err != nil {
		return nil, err
	}
	state := tasks.State(q.Get("state"))
	if state != "" && !slices.Contains(tasks.States, state) {
		return nil, tasks.Invalid("state %.40q: give one of %v", state, tasks.States)
	}
	is := func(name, value string) bool { return cmp.Or(q.Get(name), value) == value }
	text, tenant, project, name := q.Get("search"), tenantOf(r), q.Get("project"), q.Get("name")
	found, next, err := r.Controller.List(r.Context(), controller.Search{
		From: tasks.ID(q.Get("from")), Limit: limit, State: state,
		Of: func(f *tasks.Function) bool {
			return owns(tenant, f) && (project == "" || project == f.Project) && (name == "" || name == f.Name)
		},
		Match: func(v *tasks.Invocation) bool {
			return is("parent", string(v.Parent)) && (strings.Contains(v.Key, text) || strings.Contains(v.LastRun().Error, text)) &&
				(q.Get("version") == "" || q.Get("version") == r.Controller.View(v).Version)
		},
	})
	page := httpapi.TaskPage{Items: append([]tasks.View{}, found...)}
	if next != nil {
		page.Next = next.ID
	}
	return page, err
}

func viewed(r Request) func(*tasks.Invocation, error) (any, error) {
	return func(v *tasks.Invocation, err error) (any, error) {
		if err != nil {
			return nil, err
		}
		return r.Controller.View(v), nil
	}
}

func show(r Request) (any, error) {
	v, err := r.Controller.Reader.Get(r.Context(), idOf(r))
	if err != nil {
		return nil, err
	}
	view := r.Controller.View(v)
	if v.Extras {
		view.Pending, err = r.Controller.Reader.Pending(r.Context(), v.ID)
	}
	if err == nil && v.Extras && r.URL.Query().Has("steps") {
		view.Steps, err = r.Controller.Reader.Journal(r.Context(), v)
	}
	for i := range view.Steps {
		view.Steps[i].Value, view.Steps[i].Mark = nil, nil
	}
	return view, err
}

func cancelTask(r Request) (any, error) {
	return viewed(r)(r.Controller.Cancel(r.Context(), idOf(r)))
}

func retryTask(r Request) (any, error) {
	return viewed(r)(r.Controller.Retry(r.Context(), idOf(r), r.URL.Query().Get("from")))
}

func undoTask(r Request) (any, error) {
	return viewed(r)(r.Controller.Change(r.Context(), idOf(r), (*tasks.Invocation).Undo))
}

func pause(paused bool) func(Request) (any, error) {
	return func(r Request) (any, error) { return viewed(r)(r.Controller.Pause(r.Context(), idOf(r), paused)) }
}

func pauseFunction(paused bool) func(Request) (any, error) {
	return withBody(func(r Request, q httpapi.TaskQueue) (any, error) {
		if err := checkQueue(r, q.Queue); err != nil {
			return nil, err
		}
		return r.Controller.PauseFunction(r.Context(), q.Queue, paused)
	})
}

func move(r Request, m tasks.Move) (any, error) {
	if err := checkTasks(r, m.IDs...); err != nil {
		return nil, err
	}
	return r.Controller.Move(r.Context(), m)
}

func checkMessage(r Request, m controller.Message) error {
	const pickled = 0x80
	if len(m.Value) > 0 && m.Value[0] != pickled && !json.Valid(m.Value) {
		return tasks.Invalid("the value %.40q of an event is no JSON; write text in double quotes", m.Value)
	}
	return checkPlain(r, false, m.Value)
}

func send(r Request, m controller.Message) (any, error) {
	if err := checkMessage(r, m); err != nil {
		return nil, err
	}
	return viewed(r)(r.Controller.Send(r.Context(), idOf(r), m))
}

func readLog(r Request) (any, error) {
	q := r.URL.Query()
	attempt, badAttempt := httpapi.Number(q, "attempt", 1, 1, math.MaxInt32)
	from, badFrom := httpapi.Number(q, "from", 0, 0, math.MaxInt32)
	v, err := r.Controller.Reader.Get(r.Context(), idOf(r)) // read the state before the log, so that Ended implies a complete log
	if err := cmp.Or(badAttempt, badFrom, err); err != nil {
		return nil, err
	}
	for ; ; attempt, from = attempt+1, 0 {
		text, err := r.Controller.Reader.Log(r.Context(), v.ID, attempt, int64(from))
		if err != nil || len(text) > 0 || attempt >= len(v.Attempts) {
			return httpapi.TaskLog{Text: text, Attempt: attempt, From: from + len(text), Ended: v.Ended != 0}, err
		}
	}
}

func projects(r Request) (any, error) {
	all, withSchedules := []tasks.Project{}, r.URL.Query().Get("schedules") != "0"
	for _, p := range r.Controller.Catalog.Projects() {
		if checkProject(r, p.Name) == nil {
			shown := *p
			if withSchedules {
				shown = *r.Controller.Catalog.WithSchedules(p)
			}
			shown.Home = r.Controller.Node()
			for name, s := range shown.Schedules {
				s.Input = nil // views have only the readable form
				shown.Schedules[name] = s
			}
			all = append(all, shown)
		}
	}
	return all, nil
}

func setRetention(r Request, p tasks.Project) (any, error) {
	httpapi.SetAuditSubject(r.Context(), p.Name)
	if err := checkProject(r, p.Name); err != nil {
		return nil, err
	}
	return r.Controller.SetRetention(r.Context(), p.Name, p.Retention)
}

func deleteProject(r Request) (any, error) {
	name := r.URL.Query().Get("name")
	if err := checkProject(r, name); err != nil {
		return nil, err
	}
	if r.Controller.Catalog.CurrentRelease(name) != nil {
		return nil, tasks.About(name, tasks.ErrApplication)
	}
	return r.Controller.DeleteProject(r.Context(), name)
}
