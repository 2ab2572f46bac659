package agent

import (
	"context"

	"yr/agent/route"
	"yr/pkg/yr"
	"yr/stream"
)

// What lists, `yr why` and the HTTP interface ask of a node.

// Node shows this machine.
func (a *Agent) Node() yr.NodeView {
	capacity, available := a.router.Capacity()
	v := yr.NodeView{
		ID: a.opt.Node, Address: a.opt.Address, Master: a.opt.Master, State: yr.NodeReady,
		Capacity: map[string]float64{}, Available: map[string]float64{}, Labels: map[string]string{},
		Workers: a.router.Workers(), Store: a.router.Store(), Started: a.started, Shares: a.opt.Store.Shares().Views(),
	}
	for k, n := range capacity {
		v.Capacity[k], v.Available[k] = n.Float(), available[k].Float()
	}
	for k, values := range a.opt.Labels {
		if len(values) > 0 && k != yr.NoRuntimeLabel {
			v.Labels[k] = values[0]
		}
	}
	return v
}

// Instances lists instances and the workers of stateless pools.
func (a *Agent) Instances() []yr.InstanceView { return a.router.Instances() }

// EndedInstances lists the instances that have ended recently.
func (a *Agent) EndedInstances() []yr.InstanceView { return a.router.EndedInstances() }

// Holders lists who holds the node's resources.
func (a *Agent) Holders() []yr.Holding { return a.router.Holders() }

// Calls lists the calls that have not ended.
func (a *Agent) Calls() []yr.CallView { return a.router.Calls() }

// Objects lists the objects that somebody refers to.
func (a *Agent) Objects() []yr.ObjectView { return a.router.Objects() }

// Groups lists the resource groups that are at home here.
func (a *Agent) Groups() []yr.GroupView { return a.router.Groups() }

// Streams lists the streams that live here.
func (a *Agent) Streams(tenant yr.Tenant, name, state string, limit int) (page []yr.StreamView, total int) {
	return a.router.Data().Streams(stream.Filter{Tenant: tenant, Name: name, State: state}, limit)
}

// Remainders lists what keeps this node from being empty.
func (a *Agent) Remainders() []yr.Remainder { return a.router.DrainBlockers() }

// DeleteSubscription deletes a subscription that has no consumer.
func (a *Agent) DeleteSubscription(ctx context.Context, tenant yr.Tenant, stream, name string) error {
	return a.router.Data().DeleteSubscription(ctx, tenant, stream, name)
}

// DeleteStream deletes a stream of any node that nobody has open.
func (a *Agent) DeleteStream(ctx context.Context, tenant yr.Tenant, name string) error {
	return a.router.Data().DeleteStream(ctx, tenant, name)
}

// Why explains what something waits for, or why it ended.
func (a *Agent) Why(id string) (yr.Explanation, bool) { return a.router.Why(id) }

// WatchJob looks at where a job has workers, and whether it is over.
func (a *Agent) WatchJob(id yr.Job) (route.JobWatch, bool) { return a.router.WatchJob(id) }

// Counters are sizes and totals for metrics and leak checks.
func (a *Agent) Counters() map[string]uint64 { return a.router.Counters() }

// KeyLatencies says how long questions about keys took, by kind.
func (a *Agent) KeyLatencies() map[string]yr.Latency { return a.router.Data().KeyLatencies() }

// Check verifies the invariants of the router and the store.
func (a *Agent) Check() error {
	if err := a.router.Check(); err != nil {
		return err
	}
	return a.opt.Store.Check()
}
