package workers

import (
	"cmp"

	"yr/pkg/yr"
)

// List returns the pool workers that run on this node. An instance is listed by its home.
func (t *Table) List() (list []yr.InstanceView) {
	for _, w := range t.workers {
		if w.Instance.IsZero() && w.Host() == nil {
			list = append(list, w.view())
		}
	}
	return list
}

func (w *Worker) view() yr.InstanceView {
	v := yr.InstanceView{
		ID: w.ID, Worker: w.ID.String(), Job: w.Job.ID, Tenant: w.Tenant, Node: w.table.loop.Node, PID: w.pid,
		Resources: w.Plan().Take.Floats(), Pending: w.Tasks(), Since: w.Born, State: yr.StateRunning.String(),
	}
	switch c := w.frames.current(); {
	case w.ending != "":
		v.State, v.Reason = yr.StateExiting.String(), w.ending
	case !w.Connected():
		v.State, v.Reason = yr.StateCreating.String(), cmp.Or(w.waitsFor, "its process is starting")
	case c == nil:
		v.Reason = "idle"
	case w.Blocked():
		v.Reason = "runs " + c.Name() + ", which waits"
	default:
		v.Reason = "runs " + c.Name()
	}
	return v
}

// Explain describes a worker for `yr why`.
func (w *Worker) Explain() yr.Explanation {
	v := w.view()
	return yr.Explanation{ID: v.Worker, Kind: "worker", State: v.State, Reason: v.Reason, Trail: []string{"job " + string(v.Job)}}
}

// Counters returns sizes and totals by the names of their metrics.
func (t *Table) Counters() map[string]uint64 {
	return map[string]uint64{
		"workers": uint64(len(t.workers)), "pools": uint64(len(t.pools)), "workers_started_total": t.started, "workers_lost_total": t.lost,
	}
}
