package tasks

import (
	"cmp"
	"math"
	"time"

	"yr/gateway/httpapi"
	"yr/workloads/tasks"
	"yr/workloads/tasks/controller"
)

// The routes of programs and workers.

const maxWaitSeconds, maxWaitIDs = 10, 1000

// admitFunction completes a declared function, and checks that it runs as the request's tenant.
func admitFunction(r Request, f *tasks.Function) error {
	tenant := tenantOf(r)
	f.Environment.Runner, f.Environment.Tenant = "native", cmp.Or(f.Environment.Tenant, tenant)
	httpapi.SetAuditSubject(r.Context(), f.Project+"/"+f.Name)
	if !owns(tenant, f) {
		return httpapi.WrongTenant(tenant, "the environment's tenant", string(f.Environment.Tenant))
	}
	return nil
}

func declare(r Request, d controller.Declaration) (any, error) {
	if err := admitFunction(r, &d.Function); err != nil {
		return nil, err
	}
	if err := checkProject(r, d.Function.Project); err != nil {
		return nil, err
	}
	return queueOf(r.Controller.Declare(r.Context(), d))
}

func projectOf(r Request) string {
	return cmp.Or(r.URL.Query().Get("project"), string(tenantOf(r)))
}

func find(r Request) (any, error) {
	q := r.URL.Query()
	release, err := httpapi.Number(q, "release", 0, 0, math.MaxInt)
	if err != nil {
		return nil, err
	}
	if f := r.Controller.Catalog.InRelease(projectOf(r), q.Get("name"), int64(release)); f != nil {
		own := httpapi.TaskQueue{Queue: f.Queue, Version: f.Version, Runner: f.Environment.Runner, InRelease: true}
		return own, checkQueue(r, f.Queue)
	}
	f, err := r.Controller.Catalog.Latest(projectOf(r), q.Get("name"))
	if err == nil {
		err = checkQueue(r, f.Queue)
	}
	return queueOf(f, err)
}

func queueOf(f *tasks.Function, err error) (any, error) {
	if err != nil {
		return nil, err
	}
	return httpapi.TaskQueue{Queue: f.Queue, Version: f.Version, Runner: f.Environment.Runner}, nil
}

func start(r Request, s controller.Start) (any, error) {
	f, err := r.Controller.Function(r.Context(), s.Queue)
	sdkOnly := len(s.Values) > 0 || s.Parent != "" || s.Step != nil || f != nil && f.Environment.Runner != "native" // multinode's JSON can name code
	if err := cmp.Or(err, checkQueue(r, s.Queue), checkTasks(r, s.Parent), checkPlain(r, sdkOnly, s.Inputs...)); err != nil {
		return nil, err
	}
	if s.Event != nil { // it comes to a path of its own, because a master of 0.2.0 would ignore the event
		if err := checkMessage(r, *s.Event); err != nil {
			return nil, err
		}
		return r.Controller.SendOrStart(r.Context(), s)
	}
	return r.Controller.Start(r.Context(), s)
}

func startBatch(r Request, b controller.Batch) (any, error) {
	if err := checkProject(r, projectOf(r)); err != nil {
		return nil, err
	}
	return r.Controller.Feed(r.Context(), projectOf(r), b)
}

func wait(r Request, w httpapi.TaskWait) (any, error) {
	if err := cmp.Or(tasks.CheckRange("seconds", w.Seconds, 0, maxWaitSeconds), tasks.CheckRange("the number of ids", len(w.IDs), 1, maxWaitIDs), checkTasks(r, w.IDs...)); err != nil {
		return nil, err
	}
	timeout := time.Duration(w.Seconds * float64(time.Second))
	if w.WorkerOn != "" {
		r.Controller.NoteAwaited(w.IDs, w.WorkerOn, timeout)
	}
	found, err := r.Controller.Wait(r.Context(), w.IDs, timeout, func(v *tasks.Invocation) bool {
		return v.Ended != 0 || w.Outputs != nil && v.Outputs > *w.Outputs
	})
	results := make([]httpapi.TaskResult, len(found))
	for i, v := range found {
		results[i] = httpapi.TaskResult{ID: string(v.ID), State: v.State, Output: v.LastRun().Output, Outputs: v.Outputs, Error: v.LastRun().Error, Ended: v.Ended}
	}
	return results, err
}

func putValue(r Request, v httpapi.TaskValue) (any, error) {
	if err := checkQueue(r, v.Queue); err != nil {
		return nil, err
	}
	return nil, r.Controller.PutValue(r.Context(), v.Queue, v.Value)
}

func getValue(r Request) (any, error) {
	q := r.URL.Query()
	number, err := httpapi.Number(q, "queue", 0, 0, math.MaxUint32)
	queue := tasks.Queue(number) //nolint:gosec // within its range
	if err = cmp.Or(err, checkQueue(r, queue)); err != nil {
		return nil, err
	}
	return r.Controller.Reader.Value(r.Context(), queue, q.Get("sha256"))
}

type workerReport struct {
	Key     string              `json:"key"`
	Updates []controller.Update `json:"news"`
}

func report(r Request, n workerReport) (any, error) {
	return r.Controller.Report(r.Context(), n.Key, n.Updates)
}

func step(r Request) (any, error) {
	return r.Controller.Reader.Step(r.Context(), idOf(r), r.URL.Query().Get("name"))
}

func steps(r Request) (any, error) {
	all, err := r.Controller.Reader.Steps(r.Context(), idOf(r))
	if err == nil && r.URL.Query().Has("results") {
		err = r.Controller.Reader.AddResults(r.Context(), idOf(r), all)
	}
	for i := range all {
		s := &all[i]
		s.Began, s.Finished, s.Round, s.Event = 0, 0, 0, nil // see tasks.Step
	}
	return all, err
}

func nextEvent(r Request) (any, error) {
	q := r.URL.Query()
	number, err := httpapi.Number(q, "number", 0, 0, math.MaxInt32)
	if err != nil {
		return nil, err
	}
	return r.Controller.Reader.NextEvent(r.Context(), idOf(r), tasks.Event{Name: q.Get("name"), Number: number})
}

// event responds with a list that has the value, or is empty.
func event(r Request) (any, error) {
	q := r.URL.Query()
	number, err := httpapi.Number(q, "number", 0, 0, math.MaxInt32)
	if err != nil {
		return nil, err
	}
	value, found, err := r.Controller.Reader.Event(r.Context(), idOf(r), tasks.Event{Name: q.Get("name"), Number: number})
	if !found {
		return [][]byte{}, err
	}
	return [][]byte{value}, nil
}
