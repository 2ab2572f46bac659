package route

import (
	"iter"
	"maps"
	"slices"

	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/scheduler"
)

// Priorities: what is more important is served first, and may have work ended that allows
// it. Both only where the cluster has a highest priority.

// tooImportant refuses a priority that the cluster does not have.
func (r *Router) tooImportant(o *wirepb.Options) error {
	if most := r.opt.MaxPriority; most > 0 && int(o.GetPriority()) > most {
		return yr.E("schedule", yr.ParamInvalid, "priority %d is over the cluster's highest, %d", o.GetPriority(), most)
	}
	return nil
}

// preempt has work ended on this node that is idle, or less important than w and allows it, if that
// makes room. What it holds is free when its processes are gone.
func (r *Router) preempt(w *worker, need yr.Resources, o *wirepb.Options) {
	if r.askForRoom(w, need, o) || !r.opt.Preemption || r.opt.MaxPriority == 0 || o.GetPriority() == 0 {
		return
	}
	node := r.snapshot()
	var running []scheduler.Running
	for _, other := range r.workers {
		own := other.options()
		switch {
		case other.host != nil:
		case other.ending != "": // its room is on its way
			node.Give(other.plan)
		case own.GetPreemptible():
			running = append(running, scheduler.Running{
				ID: other.id, Node: r.opt.Node, Tenant: other.job.tenant, Priority: int(own.GetPriority()), Plan: other.plan,
			})
		}
	}
	_, q := r.request(need, o, w.job)
	q.Affinities, q.PreferredOrFail = nil, false
	state := &scheduler.State{Nodes: []scheduler.Node{node}}
	if scheduler.Place(state, w.within(q)).Verdict == scheduler.Placed {
		return // enough is ending already
	}
	for _, victim := range scheduler.Preempt(state, w.within(q), running) {
		other := r.workers[victim.ID]
		other.endCode = yr.InstanceEvicted
		r.endWorker(other, "work with a higher priority needed its room")
	}
}

// options are those that the worker was started with.
func (w *worker) options() *wirepb.Options {
	switch {
	case w.in != nil:
		return w.in.options
	case w.relay != nil:
		return w.relay.options
	}
	return w.pool.options
}

// byPriority are the pools, the most important first where that matters.
func (r *Router) byPriority() iter.Seq[*pool] {
	if r.opt.MaxPriority == 0 {
		return maps.Values(r.pools)
	}
	return slices.Values(slices.SortedFunc(maps.Values(r.pools), func(a, b *pool) int {
		return int(b.options.GetPriority() - a.options.GetPriority())
	}))
}
