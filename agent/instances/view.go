package instances

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"yr/agent/capacity"
	"yr/agent/launch"
	"yr/pkg/yr"
)

// List returns the instances whose home is this node.
func (t *Table) List() []yr.InstanceView {
	list := make([]yr.InstanceView, 0, len(t.instances))
	for _, in := range t.instances {
		list = append(list, in.view())
	}
	return list
}

func (in *Instance) view() yr.InstanceView {
	v := yr.InstanceView{
		ID: in.id, Name: in.options.GetName(), Namespace: in.options.GetNamespace(), Class: in.class,
		Job: in.job.ID, Tenant: in.job.Tenant, Node: in.table.loop.Node, State: in.state.String(), Detached: in.outlivesCreator(),
		Resources: capacity.NeedOf(in.options).Floats(), Pending: in.queue.pending, Restarts: int(in.restarts), Since: in.since, Reason: in.waitReason(),
	}
	v.ResourceGroup = in.options.GetResourceGroup()
	v.Movable = in.immovableBecause() == "" && len(in.options.GetAffinities()) == 0
	if env, err := launch.ParseRuntimeEnv(in.options.GetRuntimeEnv()); err == nil {
		v.Image = env.Image
	}
	if w := in.worker; w != nil {
		id, pid, host := w.Identify()
		v.Worker, v.PID, v.Pending = id.String(), pid, v.Pending+w.Tasks()
		if host != nil {
			v.Node = host.Node
		}
		if w.Blocked() && v.Reason == "" {
			v.Reason = "it waits inside a method"
		}
	}
	return v
}

// Named returns an instance with this name, of any tenant and namespace, or nil.
func (t *Table) Named(name string) *Instance {
	for key, in := range t.named {
		if key.Name == name {
			return in
		}
	}
	return nil
}

// Explain describes an instance for `yr why`.
func (in *Instance) Explain() yr.Explanation {
	v := in.view()
	e := yr.Explanation{
		ID: in.id.String(), Kind: "instance", State: v.State, Trail: []string{fmt.Sprintf("%d calls pending", v.Pending)},
		Reason: cmp.Or(v.Reason, fmt.Sprintf("it runs on worker %s (pid %d)", v.Worker, v.PID)),
	}
	if in.worker != nil {
		in.table.opt.Calls.ExplainWaits(&e, in.worker)
	}
	return e
}

// Summarize counts the instances, and adds those that have waited since before a time.
func (t *Table) Summarize(s *yr.Summary, before time.Time) {
	waiting := []yr.InstanceState{yr.StateNew, yr.StateScheduling, yr.StateCreating, yr.StateFailed, yr.StateSubHealth}
	for _, in := range t.instances {
		s.Instances[in.state.String()]++
		if slices.Contains(waiting, in.state) && in.since.Before(before) && s.Admits(in.since) {
			s.AddWaiting(yr.Issue{Kind: "instance", ID: in.id.String(), Name: cmp.Or(in.ownerName(), in.class), State: in.state.String(), Reason: in.waitReason(), Since: in.since})
		}
	}
}

// Restarts is the number of restarts after the loss of a worker.
func (t *Table) Restarts() uint64 { return t.restarts }

// recordEnd adds an ended instance to the history. A workload that finds no resources tries again, so that is no failure.
// mayContinue is in the history of an instance that has ended only as far as this node knows.
const mayContinue = "if it is detached and has restarts left, it may continue on another node"

func (in *Instance) recordEnd() {
	in.table.past.add(in)
	e := yr.Explanation{
		ID: in.id.String(), Kind: "instance", State: in.state.String(), Reason: in.reason,
		Trail: []string{"class " + in.class, "since " + in.since.Format(time.RFC3339)},
	}
	if in.yielded || in.leaving || in.proxy != nil && in.state == yr.StateFatal {
		e.Trail = append(e.Trail, mayContinue)
	}
	if !in.lastWorker.IsZero() {
		e.Worker = in.lastWorker.String()
	}
	in.table.opt.Calls.History().AddNamed(e, in.ownerName(), in.state == yr.StateScheduleFailed && in.options.GetPlacement() != "")
}

// ownerName completes the word "instance" for a worker of an application. It is empty for other instances.
func (in *Instance) ownerName() string {
	if name := in.job.Env["YR_APPLICATION"]; name != "" {
		return "of application " + name
	}
	return ""
}

// MarkPrefixes adds the prefix of each instance and proxy to a set.
func (t *Table) MarkPrefixes(used map[yr.Prefix]bool) {
	for id := range t.instances {
		used[id.Prefix()] = true
	}
	for id := range t.proxies {
		used[id.Prefix()] = true
	}
}
