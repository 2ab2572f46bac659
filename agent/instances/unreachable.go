package instances

// Instances during an outage. The leader recreates the durable ones, and their records decide where they are afterwards.
// Calls to all other instances wait for the node.

import (
	"context"
	"time"

	"yr/agent/calls"
	"yr/agent/workers"
	"yr/pkg/yr"
)

// recordInterval is the time between two reads of a record or a name that may change during an outage.
const recordInterval = 250 * time.Millisecond

// revivable reports whether the leader recreates the instance when this node is unreachable.
func (in *Instance) revivable() bool {
	return in.record != nil && in.record.GetRestarts() < in.record.GetCreate().GetOptions().GetRecoverRetryTimes()
}

// Fence pauses the workers of instances that another node may recreate, because this node is isolated.
func (t *Table) Fence() {
	for _, in := range t.instances {
		if in.revivable() && in.worker != nil {
			in.worker.Pause()
		}
	}
}

// EndExpendable runs after an outage of this node, in which the other nodes have given these instances up.
func (t *Table) EndExpendable() {
	t.terminate("the node that created it was unreachable", func(in *Instance) bool { return workers.Expendable(in.options) })
}

// EndTenant ends the instances of a tenant that was removed while this node was dead. Those with a record are no longer
// this node's, and a later tenant may have their names.
func (t *Table) EndTenant(tenant yr.Tenant) {
	for _, in := range t.instances {
		if in.job.Tenant == tenant && in.record != nil {
			in.yieldToSuccessor()
		}
	}
	t.terminate("its tenant was removed", func(in *Instance) bool { return in.job.Tenant == tenant })
}

// continuesFor reports whether a session is a peer that will find the instance at its next home, once this node has
// shut down. That peer is not told of the end.
func (in *Instance) continuesFor(s *calls.Caller) bool {
	return in.leaving && s != nil && s.Peer != nil
}

// ReclaimDurable runs when this node is no longer unreachable. A durable instance starts again only if its record is
// still this node's.
func (t *Table) ReclaimDurable() {
	for _, in := range t.instances {
		if in.revivable() && !in.reclaiming {
			in.reclaiming = true
			t.loop.Serial(in.job.Tenant, in.reclaim)
		}
	}
}

// reclaim writes the record again, so that a leader that is still acting on the outage leaves it alone.
func (in *Instance) reclaim(ctx context.Context) {
	t := in.table
	record, found, err := t.opt.Records.Find(ctx, in.id)
	if err == nil && found {
		err = t.opt.Records.Keep(ctx, in.id, record, "")
	}
	t.loop.Do(func() {
		taken := yr.CodeOf(err) == yr.InstanceDuplicated
		switch {
		case in.record == nil || in.stopping():
		case err == nil && (found || !in.stored):
			in.reclaiming = false
			in.demand.Raise()
		case err == nil: // it was recreated and has ended
			in.yieldToSuccessor()
		case taken && in.worker == nil:
			in.leaveHome()
		default:
			t.loop.After(recordInterval, func() { t.loop.Serial(in.job.Tenant, in.reclaim) })
		}
	})
}

// FailIfUnreachable has a proxy fail instead of waiting for an unreachable home.
func (in *Instance) FailIfUnreachable() {
	if in.proxy != nil {
		in.proxy.failsFast = true
	}
}

// FailOver fails or redirects the proxies that must not wait for an unreachable home.
func (t *Table) FailOver() {
	for _, in := range t.proxies {
		switch p := in.proxy; {
		case p.failsFast && p.home.Unreachable():
			cause := yr.E("call", yr.Communication, "it may have run or not: node %s is unreachable", p.home.Node)
			in.parkCalls()
			in.failProxy(cause)
		case p.home.Declared() && (p.durable || !p.known) && !p.checking && t.opt.Records != nil:
			in.followRecord()
		}
	}
}

// followRecord leaves the home once the record names another. Until then the home may return with the calls that it has.
func (in *Instance) followRecord() {
	t, home := in.table, in.proxy.home
	in.proxy.checking = true
	t.loop.Go(func(ctx context.Context) {
		record, err := t.readRecord(ctx, in.id)
		t.loop.Do(func() {
			t.loop.After(recordInterval, func() { in.proxy.checking = false })
			moved := err == nil && record != nil && yr.Node(record.GetNode()) != home.Node
			if bound := t.bound.Of(home).proxies; moved && bound[in.id] == in {
				delete(bound, in.id)
				in.relocate(home.ErrUnreachable())
			}
		})
	})
}
