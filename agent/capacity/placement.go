package capacity

import (
	"cmp"
	"context"
	"strings"
	"time"

	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/scheduler"
	"yr/scheduler/fair"
)

// Choosing a node, which takes the leader when this node is full or the work has affinity rules.

// promiseTimeout is how long Place holds resources for an instance that is not yet created.
const promiseTimeout = 2 * time.Second

// Validate returns an error if no node can ever run a worker with these options. In a cluster it finds only invalid
// options, because only the leader knows the other nodes.
func (l *Ledger) Validate(tenant yr.Tenant, o *wirepb.Options) error {
	if o.GetResourceGroup() != "" { // its bundles are known only when it is placed
		return nil
	}
	c := NewClaim(fair.Owner{Tenant: tenant}, o)
	plan := scheduler.Place(l.state(l.node), c.Request())
	if plan.Verdict == scheduler.Never && !c.WaitsForNode(plan.Code) && (l.peers.Standalone() || plan.Code == yr.ParamInvalid) {
		return yr.E("schedule", plan.Code, "%s", plan.Reason)
	}
	return nil
}

// Admit checks that this node may place a claim of its own, and finds the claim's bundle.
func (l *Ledger) Admit(c *Claim) error {
	if l.priority(c.Options) > l.opt.MaxPriority {
		return yr.E("schedule", yr.ParamInvalid, "priority %d is over the cluster's highest, %d", c.Options.GetPriority(), l.opt.MaxPriority)
	}
	if err := l.findBundle(c); err != nil {
		return err
	}
	if !c.Assigned && l.needsLeader(c) {
		return yr.E("schedule", yr.ResourceNotEnough, "a node that meets its rules is being looked for")
	}
	return nil
}

// findBundle fails with ResourceNotEnough while the resource group is being created.
func (l *Ledger) findBundle(c *Claim) (err error) {
	if c.Options.GetResourceGroup() != "" {
		c.Bundle, err = l.groups.Find(c.Group(), int(c.Options.GetBundle())-1)
	}
	return err
}

// needsLeader reports whether a claim has rules about labels, which only the leader knows for all nodes.
func (l *Ledger) needsLeader(c *Claim) bool {
	return !l.peers.Standalone() && len(c.Options.GetAffinities()) > 0 && c.Options.GetResourceGroup() == ""
}

// LeaderMayPlace reports whether the leader could find another node for a claim. The home of a resource group knows
// its bundles better than the leader.
func (l *Ledger) LeaderMayPlace(c *Claim) bool {
	return !l.peers.Standalone() && c.Options.GetPlacement() == "" && (c.Options.GetResourceGroup() == "" || !l.groups.Owns(c.Group()))
}

// RequestNode asks the leader for a node, unless *inFlight shows an open request. done runs under the lock.
// RequestNode returns false if the claim's resource group does not exist yet.
func (l *Ledger) RequestNode(inFlight *bool, c *Claim, done func(scheduler.Plan, error)) bool {
	if l.findBundle(c) != nil {
		return false
	}
	if *inFlight {
		return true
	}
	*inFlight, c.ID = true, l.loop.Tag.NewID()
	q := c.Request()
	q.ID = c.ID
	l.loop.Go(func(ctx context.Context) {
		plan, err := l.opt.Cluster.Schedule(ctx, q)
		l.reportIfGrowing(plan.Growth)
		l.loop.Do(func() {
			*inFlight = false
			if p := l.peers.Get(plan.Node); err == nil && plan.Verdict == scheduler.Placed && p != nil && p.Silent() {
				plan = scheduler.Plan{Verdict: scheduler.Wait, Reason: "node " + string(plan.Node) + " has room, but does not answer"}
			}
			plan.Reason = c.explain(plan.Reason)
			done(plan, err)
		})
	})
	return true
}

// Place chooses the node on which a workload will create an instance, and prefers this node. The resources are held
// for a moment for the instance that names the placement. Place is called without the lock.
func (l *Ledger) Place(ctx context.Context, tenant yr.Tenant, o *wirepb.Options) (p yr.Placement, err error) {
	c := new(NewClaim(fair.Owner{Tenant: tenant, Account: o.GetAccount()}, o))
	q, id := c.Request(), l.loop.Tag.NewID()
	plan, mayWaitHere := scheduler.Plan{Verdict: scheduler.Wait}, false
	l.loop.Do(func() {
		plan = scheduler.Place(l.state(l.node), q)
		mayWaitHere = plan.Verdict != scheduler.Never && !l.node.Cordoned
		if node := l.TakeGrant(c); node != "" {
			plan = scheduler.Plan{Verdict: scheduler.Placed, Node: node}
		} else if l.needsLeader(c) {
			plan.Verdict = scheduler.Wait
		} else if plan.Verdict == scheduler.Placed {
			l.insert(&reservation{id: id, purpose: forPromise, owner: c.Owner, plan: plan, created: l.loop.Now()})
			time.AfterFunc(promiseTimeout, func() { l.loop.Do(func() { l.ReleasePromise(id) }) })
		}
	})
	p.ID, q.ID = id, id
	if plan.Verdict != scheduler.Placed && !l.peers.Standalone() {
		plan, err = l.opt.Cluster.Schedule(ctx, q)
		l.reportIfGrowing(plan.Growth)
		if err != nil {
			plan = scheduler.Plan{Verdict: scheduler.Wait, Reason: "the leader could not be asked for a node: " + yr.Reason(err)}
		}
	}
	switch plan.Verdict {
	case scheduler.Never:
		return p, yr.E("schedule", plan.Code, "%s", plan.Reason)
	case scheduler.Placed:
		p.Node = plan.Node
	case scheduler.Wait:
		p.Growth = plan.Growth
		l.loop.Do(func() {
			p.Waits = l.describeHolders(tenant)
			if c.Account != "" {
				l.SendDemand(plan.Node, c)
			}
		})
		p.Waits = strings.TrimRight(cmp.Or(plan.Reason, WaitsFor(q.Need)), ".\n") + p.Waits
		if mayWaitHere {
			p.Node = l.loop.Node
		}
	}
	return p, nil
}

// ReleasePromise frees the resources that Place has held.
func (l *Ledger) ReleasePromise(placement yr.ID) {
	if r := l.rows[placement]; r != nil && r.purpose == forPromise {
		l.remove(r)
		l.Changed()
	}
}
