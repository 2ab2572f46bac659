package route

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"yr/agent/capacity"
	"yr/agent/jobs"
	"yr/agent/objects"
	"yr/pkg/quota"
	"yr/pkg/yr"
	"yr/scheduler"
)

// Views for lists and `yr why`: plain copies, taken under the lock.

// noticeableWait keeps work that is merely starting out of a summary.
const noticeableWait = 2 * time.Second

// Load is the node's report to the leader.
type Load struct {
	capacity.Report
	Workers int
	Pending int  // pools and instances that wait for resources
	Empty   bool // it has no drain blockers
	IdleFor time.Duration
	Held    scheduler.Occupancy
}

// Load returns the next report.
func (r *Router) Load() Load {
	lock := r.loop.View()
	if r.capacity.Temporary() || r.capacity.IdleFor() > 0 {
		r.markDrivers()
	}
	empty := r.workers.Len() == 0 && len(r.workBlockers(1)) == 0
	l := Load{r.capacity.Report(), r.workers.Len(), r.capacity.Waiting(), empty, r.capacity.IdleFor(), r.occupancy()}
	lock.Unlock()
	l.Empty = l.Empty && len(r.DrainBlockers()) == 0 // a busy node does not take the data system's lock
	return l
}

// Capacity returns what the node offers, and what of it is free.
func (r *Router) Capacity() (total, available yr.Resources) {
	defer r.loop.View().Unlock()
	return r.opt.Resources.Clone(), r.capacity.Free().Clone()
}

// Running implements quota.Node.
func (r *Router) Running() []quota.Worker { return read(r, r.capacity.QuotaUse) }

// Holders lists who holds the node's resources.
func (r *Router) Holders() []yr.Holding { return read(r, r.capacity.Holders) }

// Store shows the node's shared memory.
func (r *Router) Store() yr.StoreView { return read(r, r.objects.Stats) }

// Workers is the number of worker processes.
func (r *Router) Workers() int { return read(r, r.workers.Len) }

// Groups lists the resource groups whose home is this node.
func (r *Router) Groups() []yr.GroupView { return read(r, r.capacity.Groups().View) }

// Instances lists instances and the workers of stateless pools.
func (r *Router) Instances() []yr.InstanceView {
	id := func(v *yr.InstanceView) *yr.ID { return &v.ID }
	return sortedByID(id, read(r, r.instances.List), read(r, r.workers.List))
}

// EndedInstances lists the instances that have ended recently.
func (r *Router) EndedInstances() []yr.InstanceView { return read(r, r.instances.ListEnded) }

// Calls lists the calls that have not ended.
func (r *Router) Calls() []yr.CallView {
	return sortedByID(func(v *yr.CallView) *yr.ID { return &v.ID }, read(r, r.calls.List))
}

// Objects lists the objects that somebody refers to.
func (r *Router) Objects() []yr.ObjectView {
	return sortedByID(func(v *yr.ObjectView) *yr.ID { return &v.ID }, read(r, r.objects.List))
}

// sortedByID joins lists of views. It sorts pointers, because a view has hundreds of bytes.
func sortedByID[V any](id func(*V) *yr.ID, lists ...[]V) (sorted []V) {
	var order []*V
	for _, list := range lists {
		for i := range list {
			order = append(order, &list[i])
		}
	}
	slices.SortFunc(order, func(a, b *V) int { return bytes.Compare(id(a)[:], id(b)[:]) })
	sorted = slices.Grow(sorted, len(order))
	for _, v := range order {
		sorted = append(sorted, *v)
	}
	return sorted
}

func read[T any](r *Router, view func() T) T {
	defer r.loop.View().Unlock()
	return view()
}

// Summary counts instances and calls without copying them, and names a few that wait or have failed.
func (r *Router) Summary() yr.Summary {
	defer r.loop.View().Unlock()
	s, before := yr.Summary{Instances: map[string]int{}}, r.loop.Now().Add(-noticeableWait)
	r.instances.Summarize(&s, before)
	r.calls.Summarize(&s, before)
	r.calls.History().Summarize(&s)
	return s
}

// Why explains what a call, an instance, a worker or an object waits for, or why
// it ended.
func (r *Router) Why(name string) (yr.Explanation, bool) {
	defer r.loop.View().Unlock()
	if e, ok := r.calls.History().Find(name); ok {
		return e, true
	}
	switch id, _ := yr.ParseID(name); {
	case name == string(r.opt.Node):
		return yr.Explanation{ID: name, Kind: "node", State: "ready", Reason: fmt.Sprintf("it has %s free of %s", r.capacity.Free(), r.opt.Resources)}, true
	case r.instances.Named(name) != nil:
		return r.instances.Named(name).Explain(), true
	case r.calls.Get(id) != nil:
		return r.calls.Get(id).Explain(), true
	case r.instances.Get(id) != nil:
		return r.instances.Get(id).Explain(), true
	case r.workers.Get(id) != nil:
		e := r.workers.Get(id).Explain()
		r.calls.ExplainWaits(&e, r.workers.Get(id))
		return e, true
	case r.objects.Get(id) != nil:
		return objects.Explain(r.objects.Get(id)), true
	}
	return r.capacity.Groups().Why(name)
}

// TenantOf returns the tenant of a call, instance, worker or object of this node, or "".
func (r *Router) TenantOf(id yr.ID) yr.Tenant {
	defer r.loop.View().Unlock()
	switch {
	case r.calls.Get(id) != nil:
		return r.calls.Get(id).Job.Tenant
	case r.instances.Get(id) != nil:
		return r.instances.Get(id).Job().Tenant
	case r.workers.Get(id) != nil:
		return r.workers.Get(id).Tenant
	case r.objects.Get(id) != nil:
		return tenantOf(r.jobs.Get(r.objects.Get(id).Job()))
	}
	return ""
}

// TenantOfJob does the same for a job.
func (r *Router) TenantOfJob(id yr.Job) yr.Tenant {
	defer r.loop.View().Unlock()
	return tenantOf(r.jobs.Get(id))
}

func tenantOf(j *jobs.Job) yr.Tenant {
	if j == nil {
		return ""
	}
	return j.Tenant
}

// JobWatch looks at one job, also when the router has forgotten it.
type JobWatch struct {
	r *Router
	j *jobs.Job
}

// WatchJob finds a job that has a driver or workers here.
func (r *Router) WatchJob(id yr.Job) (JobWatch, bool) {
	defer r.loop.View().Unlock()
	j := r.jobs.Get(id)
	return JobWatch{r, j}, j != nil
}

// Nodes is jobs.Job.Nodes.
func (w JobWatch) Nodes() []yr.Node { return read(w.r, w.j.Nodes) }

// Over is jobs.Job.Over.
func (w JobWatch) Over() bool { return read(w.r, w.j.Over) }

// Counters are sizes and totals for metrics and for leak checks.
func (r *Router) Counters() map[string]uint64 {
	counters := r.data.Counters()
	defer r.loop.View().Unlock()
	maps.Copy(counters, r.loop.Counters())
	maps.Copy(counters, r.objects.Counters())
	maps.Copy(counters, r.workers.Counters())
	counters["calls_total"], counters["retries_total"], counters["failures_total"] = r.calls.Totals()
	counters["retries_total"] += r.instances.Restarts()
	for name, n := range map[string]int{
		"sessions": len(r.sessions), "jobs": r.jobs.Len(), "definitions": r.jobs.Codes(), "calls": r.calls.Len(),
		"instances": r.instances.Len(), "neighbours": r.peers.Len(),
	} {
		counters[name] = uint64(n) //nolint:gosec // not negative
	}
	return counters
}

// Check verifies the owners' invariants, which hold between any two critical sections.
func (r *Router) Check() error {
	return cmp.Or(r.data.Check(), read(r, r.objects.Check), read(r, r.capacity.Check), read(r, r.calls.Check),
		read(r, r.workers.Check))
}

// ForgetEnded forgets the calls and instances that had already ended at the previous call, and idle tenants.
func (r *Router) ForgetEnded() {
	r.loop.Do(func() {
		r.calls.History().ForgetOld()
		r.instances.ForgetOld()
		r.objects.ForgetIdleTenants()
		r.workers.ForgetIdleTenants()
	})
}
