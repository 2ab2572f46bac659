package tasks

import (
	"cmp"
	"math"
	"time"

	"yr/gateway/answer"
	"yr/gateway/tasks/way"
	"yr/workloads/tasks"
	"yr/workloads/tasks/home"
)

// The routes of programs and workers.

const maxWaitSeconds, maxWaitIDs = 10, 1000

func declare(r way.Request, d home.Declaration) (any, error) {
	d.Function.Environment.Runner = "native"
	return queueOf(r.Home.Declare(r.Context(), d))
}

func find(r way.Request) (any, error) {
	q := r.URL.Query()
	return queueOf(r.Home.Latest(q.Get("project"), q.Get("name")))
}

func queueOf(f *tasks.Function, err error) (any, error) {
	if err != nil {
		return nil, err
	}
	return map[string]any{"queue": f.Queue, "version": f.Version, "runner": f.Environment.Runner}, nil
}

func start(r way.Request, s home.Start) (any, error) { return r.Home.Start(r.Context(), s) }

type waiting struct {
	IDs     []tasks.ID `json:"ids"`
	Seconds float64    `json:"seconds"`
	Outputs *int       `json:"outputs"` // progress beyond so many values is enough
}

type result struct {
	ID      string      `json:"id"`
	State   tasks.State `json:"state"`
	Output  []byte      `json:"output"`
	Outputs int         `json:"outputs"`
	Error   string      `json:"error,omitempty"`
}

func wait(r way.Request, w waiting) (any, error) {
	if err := cmp.Or(tasks.CheckRange("seconds", w.Seconds, 0, maxWaitSeconds), tasks.CheckRange("the number of ids", len(w.IDs), 1, maxWaitIDs)); err != nil {
		return nil, err
	}
	found, err := r.Home.Wait(r.Context(), w.IDs, time.Duration(w.Seconds*float64(time.Second)), func(v *tasks.Invocation) bool {
		return v.Ended != 0 || w.Outputs != nil && v.Outputs > *w.Outputs
	})
	results := make([]result, len(found))
	for i, v := range found {
		results[i] = result{string(v.ID), v.State, v.Last().Output, v.Outputs, v.Last().Error}
	}
	return results, err
}

type value struct {
	Queue tasks.Queue `json:"queue"`
	Value []byte      `json:"value"`
}

func putValue(r way.Request, v value) (any, error) {
	return nil, r.Home.PutValue(r.Context(), v.Queue, v.Value)
}

func getValue(r way.Request) (any, error) {
	q := r.URL.Query()
	queue, err := answer.Number(q, "queue", 0, 0, math.MaxUint32)
	if err != nil {
		return nil, err
	}
	return r.Home.Value(r.Context(), tasks.Queue(queue), q.Get("sha256")) //nolint:gosec // within its range
}

type news struct {
	Key  string      `json:"key"`
	News []home.News `json:"news"`
}

func report(r way.Request, n news) (any, error) { return r.Home.Report(r.Context(), n.Key, n.News) }

func step(r way.Request) (any, error) {
	return r.Home.Step(r.Context(), idOf(r), r.URL.Query().Get("name"))
}

func steps(r way.Request) (any, error) { return r.Home.Steps(r.Context(), idOf(r)) }

// event answers with a list that has the value, or is empty.
func event(r way.Request) (any, error) {
	q := r.URL.Query()
	number, err := answer.Number(q, "number", 0, 0, math.MaxInt32)
	if err != nil {
		return nil, err
	}
	value, found, err := r.Home.Event(r.Context(), idOf(r), tasks.Event{Name: q.Get("name"), Number: number})
	if !found {
		return [][]byte{}, err
	}
	return [][]byte{value}, nil
}
