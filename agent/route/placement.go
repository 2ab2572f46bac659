package route

import (
	"maps"
	"slices"
	"strings"

	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/scheduler"
)

// Placement is the scheduler's; this file is how the router asks it about this
// node, which is tried first. What does not fit here may run on another one (remote.go).

// shortage says that a worker does not fit now, and why.
type shortage struct {
	short  bool
	reason string
}

// nodeOf is this node as the scheduler sees it.
func nodeOf(o *Options) scheduler.Node {
	n := scheduler.Node{ID: o.Node, Capacity: o.Resources, Available: o.Resources.Clone(), Labels: o.Labels}
	for _, name := range slices.Sorted(maps.Keys(o.Devices)) {
		typ, rest, _ := strings.Cut(name, "/")
		for _, id := range o.Devices[name] {
			n.Devices = append(n.Devices, scheduler.Device{Type: typ, Model: strings.TrimSuffix(rest, "/count"), ID: id, Free: yr.Amount(1)})
		}
	}
	return n
}

// request asks for room for one worker with these options.
func (r *Router) request(need yr.Resources, o *wirepb.Options, j *job) (*scheduler.State, scheduler.Request) {
	q := scheduler.Request{
		Need: need, Tenant: j.tenant, Priority: int(o.GetPriority()),
		PreferredInOrder: o.GetPreferredInOrder(), RequiredInOrder: o.GetRequiredInOrder(), PreferredOrFail: o.GetPreferredOrFail(),
	}
	for _, l := range o.GetLabels() {
		q.Labels = append(q.Labels, scheduler.ParseLabel(l))
	}
	for _, a := range o.GetAffinities() {
		rule := scheduler.Affinity{Kind: scheduler.Kind(a.GetKind()), Type: scheduler.AffinityType(a.GetType())}
		for _, t := range a.GetTests() {
			rule.Conditions = append(rule.Conditions, scheduler.Condition{Label: t.GetKey(), Op: scheduler.Operator(t.GetOp()), Values: t.GetValues()})
		}
		q.Affinities = append(q.Affinities, rule)
	}
	return &scheduler.State{Nodes: []scheduler.Node{r.node}, Local: r.opt.Node}, q
}

// within narrows a request to the bundle of a resource group that the worker is in. The
// group has been placed already, so rules for nodes have no say.
func (w *worker) within(q scheduler.Request) scheduler.Request {
	if !w.bundle.Group.IsZero() {
		q.Group, q.Bundle, q.Affinities, q.PreferredOrFail = w.bundle.Group.String(), w.bundle.Index, nil, false
	}
	return q
}

// place asks the scheduler for room for w on this node and takes it.
func (r *Router) place(w *worker, need yr.Resources, o *wirepb.Options) (shortage, error) {
	if err := r.overQuota(w, need, o); err != nil {
		return shortage{}, err
	}
	state, q := r.request(need, o, w.job)
	if w.chosen || w.relay != nil { // the leader has seen to the rules
		q.Affinities, q.PreferredOrFail = nil, false
	}
	plan := scheduler.Place(state, w.within(q))
	plan.Reason = w.named(plan.Reason, o)
	switch plan.Verdict {
	case scheduler.Placed:
		w.plan = plan
		if !w.bundle.Group.IsZero() {
			w.bundle.Index = plan.Bundle
		}
		r.node.Take(plan)
		r.kick()
		return shortage{}, nil
	case scheduler.Never:
		return shortage{}, yr.E("schedule", plan.Code, "%s", plan.Reason)
	case scheduler.Wait:
	}
	return shortage{true, plan.Reason}, nil
}

// named puts a resource group's own name where the scheduler, which knows it by its id, names it.
func (w *worker) named(reason string, o *wirepb.Options) string {
	if w.bundle.Group.IsZero() {
		return reason
	}
	return strings.ReplaceAll(reason, w.bundle.Group.String(), o.GetResourceGroup())
}

// alone reports whether there are no other nodes to pass work on to.
func (r *Router) alone() bool { return r.opt.Cluster == nil }

// kick has others hear soon of what is free here.
func (r *Router) kick() {
	if r.opt.Cluster != nil {
		r.opt.Cluster.Kick()
	}
}

// infeasible is why nothing can ever hold this, or nil. What does not fit here may
// fit on another node; the leader knows.
func (r *Router) infeasible(need yr.Resources, o *wirepb.Options, j *job) error {
	if o.GetResourceGroup() != "" { // which bundles there are is known when it is placed
		return nil
	}
	if !r.alone() {
		_, request := r.request(need, o, j)
		plan := scheduler.Place(&scheduler.State{Nodes: []scheduler.Node{r.node}}, request)
		if plan.Verdict == scheduler.Never && plan.Code == yr.ParamInvalid {
			return yr.E("schedule", plan.Code, "%s", plan.Reason)
		}
		return nil
	}
	plan := scheduler.Place(r.request(need, o, j))
	if plan.Verdict == scheduler.Never {
		return yr.E("schedule", plan.Code, "%s", plan.Reason)
	}
	return nil
}

// waitsFor is why work waits until it is known what stands in its way.
func waitsFor(need yr.Resources) string { return "it waits for " + need.String() }
