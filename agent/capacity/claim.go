package capacity

import (
	"maps"
	"slices"
	"strings"
	"time"

	"yr/agent/groups"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/scheduler"
	"yr/scheduler/fair"
)

// Holder is the worker that a claim is for.
type Holder interface {
	// IdleSince returns since when a pool worker has had no work. It returns false for busy workers and for instances.
	IdleSince() (time.Time, bool)
	// Tasks is the number of its unfinished calls.
	Tasks() int
	// MayYield reports whether a pool worker may be stopped after its present call.
	MayYield() bool
	// SliceOver reports whether the worker has run for long enough to be worth its start.
	SliceOver() bool
	// Evict stops the worker. Unless code is OK, its instance's calls fail with that code.
	Evict(code yr.Code, reason string)
}

// Claim is the resources that one worker needs, and later holds.
type Claim struct {
	fair.Owner
	ID       yr.ID // of the worker
	Holder   Holder
	Options  *wirepb.Options
	Need     yr.Resources
	Instance yr.ID         // zero for a pool worker
	Restarts uint32        // of the instance
	Bundle   groups.Bundle // zero outside a resource group
	Assigned bool          // the leader or a peer has chosen this node, and has applied the affinity rules
	Born     time.Time
	Peer     yr.Node // that gives the worker its calls; empty for this node

	Shape    string    // equal for claims that fit in the same places
	First    bool      // it is for a pool that has no worker, and waits in line with other such pools
	Distinct any       // if not nil, it waits in line only with claims that have the same value
	Avoid    []yr.Node // nodes on which the worker has failed to start, or that its instance leaves
	Only     yr.Node   // if not empty, the node that its instance moves to

	parts []scheduler.Request // if not empty, the claim is for these bundles, and Need is their sum

	reservation         // in the table while the worker runs on this node
	marked      bool    // it may have to give way after its present call
	answering   bool    // Yield is deciding about it, so it counts as busy even if it has no further call
	answered    bool    // it has finished a call, so the cost of its start is known
	grantedBy   yr.Node // the peer that has handed the resources over, if any
	yieldsTo    *class
	yieldedAt   time.Time // when its workload was asked to stop it

	waitsSince time.Time // see LendWhileWaiting; zero while the worker does not wait

	offeredUpTo   int       // see queue.arrivals
	longIdleSince time.Time // the start of the last idle period that offerLongIdle has seen
}

// NewClaim returns a claim that can be copied for each worker with these options.
func NewClaim(owner fair.Owner, o *wirepb.Options) Claim {
	return Claim{Owner: owner, Options: o, Need: NeedOf(o), Shape: wire.Canonical(placementOptions(o))}
}

// placementOptions returns the options that decide where a worker fits.
func placementOptions(o *wirepb.Options) *wirepb.Options {
	return &wirepb.Options{
		Cpu: o.GetCpu(), Memory: o.GetMemory(), CustomResources: o.GetCustomResources(), Priority: o.GetPriority(), Account: o.GetAccount(),
		ResourceGroup: o.GetResourceGroup(), Bundle: o.GetBundle(), Affinities: o.GetAffinities(), PreferredOrFail: o.GetPreferredOrFail(),
		WaitForNode: o.GetWaitForNode(),
	}
}

func (c *Claim) key() classKey {
	key := classKey{c.Owner, c.Shape, c.Distinct}
	if c.First {
		key.owner.Queue = "first"
	}
	return key
}

// NeedOf returns the resources of a worker with these options.
func NeedOf(o *wirepb.Options) yr.Resources {
	need := yr.Resources{yr.CPU: yr.Amount(o.GetCpu()), yr.Memory: yr.Amount(o.GetMemory())}
	for name, amount := range o.GetCustomResources() {
		need[name] = yr.Amount(amount)
	}
	maps.DeleteFunc(need, func(_ string, amount yr.Milli) bool { return amount <= 0 })
	return need
}

// WaitsFor is the reason why work waits, until a better one is known.
func WaitsFor(need yr.Resources) string { return "it waits for " + need.String() }

// WaitsForNode reports whether a claim that was refused with code waits until a suitable node joins. No new node can
// help in a resource group.
func (c *Claim) WaitsForNode(code yr.Code) bool {
	return code == yr.ResourceConfigError && c.Options.GetWaitForNode() && c.Options.GetResourceGroup() == ""
}

// Plan returns what the claim holds on this node.
func (c *Claim) Plan() *scheduler.Plan { return &c.plan }

// InGroup reports whether the worker runs in a bundle of a resource group.
func (c *Claim) InGroup() bool { return !c.Bundle.Group.IsZero() }

// Group is the name of the resource group in the options.
func (c *Claim) Group() groups.Key {
	return groups.Key{Tenant: c.Tenant, Name: c.Options.GetResourceGroup()}
}

// MayUse reports whether the worker may run in a bundle.
func (c *Claim) MayUse(b groups.Bundle) bool {
	return b.Group == c.Bundle.Group && (c.Bundle.Index == scheduler.AnyBundle || c.Bundle.Index == b.Index)
}

// Request is the claim in the scheduler's terms.
func (c *Claim) Request() scheduler.Request {
	o := c.Options
	q := scheduler.Request{Need: c.Need, Tenant: c.Tenant, Priority: int(o.GetPriority())}
	for _, label := range o.GetLabels() {
		q.Labels = append(q.Labels, scheduler.ParseLabel(label))
	}
	if c.InGroup() { // the group is placed already, so affinity rules do not apply
		q.Group, q.Bundle = c.Bundle.Group.String(), c.Bundle.Index
		return q
	}
	q.PreferredInOrder, q.RequiredInOrder, q.PreferredOrFail = o.GetPreferredInOrder(), o.GetRequiredInOrder(), o.GetPreferredOrFail()
	for _, a := range o.GetAffinities() {
		rule := scheduler.Affinity{Kind: scheduler.Kind(a.GetKind()), Type: scheduler.AffinityType(a.GetType())}
		for _, t := range a.GetTests() {
			rule.Conditions = append(rule.Conditions, scheduler.Condition{Label: t.GetKey(), Op: scheduler.Operator(t.GetOp()), Values: t.GetValues()})
		}
		q.Affinities = append(q.Affinities, rule)
	}
	if len(c.Avoid) > 0 {
		q.Affinities = restricted(q.Affinities, scheduler.NotIn, c.Avoid...)
	}
	if c.Only != "" {
		q.Affinities = restricted(q.Affinities, scheduler.In, c.Only)
	}
	return q
}

// restricted excludes nodes, or all others. Required rules are alternatives, so each of them gets the condition.
func restricted(rules []scheduler.Affinity, op scheduler.Operator, nodes ...yr.Node) []scheduler.Affinity {
	byName := scheduler.Condition{Label: "NODE_ID", Op: op}
	for _, node := range nodes {
		byName.Values = append(byName.Values, string(node))
	}
	required := func(rule scheduler.Affinity) bool {
		return rule.Kind == scheduler.OfNode && rule.Type == scheduler.Required
	}
	if !slices.ContainsFunc(rules, required) {
		rules = append(rules, scheduler.Affinity{Kind: scheduler.OfNode, Type: scheduler.Required})
	}
	for i := range rules {
		if required(rules[i]) {
			rules[i].Conditions = append(rules[i].Conditions, byName)
		}
	}
	return rules
}

// localRequest is the request to this node. An assigned node checks only the rules that count its own instances, because
// the leader's count can be behind.
func (c *Claim) localRequest() scheduler.Request {
	q := c.Request()
	if !c.Assigned {
		return q
	}
	alternatives := slices.DeleteFunc(q.Affinities, func(a scheduler.Affinity) bool {
		return a.Kind != scheduler.OfInstances || a.Type != scheduler.Required
	})
	q = withoutAffinity(q)
	if slices.ContainsFunc(alternatives, func(a scheduler.Affinity) bool { return a.Counts() }) {
		q.Affinities = alternatives
	}
	return q
}

func withoutAffinity(q scheduler.Request) scheduler.Request {
	q.Affinities, q.PreferredOrFail = nil, false
	return q
}

// explain replaces the group's ID in a reason of the scheduler by its name.
func (c *Claim) explain(reason string) string {
	if !c.InGroup() {
		return reason
	}
	return strings.ReplaceAll(reason, c.Bundle.Group.String(), c.Options.GetResourceGroup())
}

// Acquire takes the resources of a claim on this node. If they are short, it stops idle workers and fails with
// ResourceNotEnough; the queue is served again when those workers have exited.
func (l *Ledger) Acquire(c *Claim) error {
	if err := l.checkQuota(c); err != nil {
		return err
	}
	var plan scheduler.Plan
	l.withHeld(c, func() bool {
		node := l.node
		node.Cordoned = l.IsCordonedFor(c)
		plan = scheduler.Place(l.state(node), c.localRequest())
		if plan.Verdict == scheduler.Wait {
			plan.Code = yr.ResourceNotEnough
			l.reclaim(c, false)
		}
		return plan.Verdict == scheduler.Placed
	})
	if plan.Verdict != scheduler.Placed {
		return yr.E("schedule", plan.Code, "%s", c.explain(plan.Reason))
	}
	if c.InGroup() {
		c.Bundle.Index = plan.Bundle
	}
	l.take(c, plan)
	l.ReportSoon()
	return nil
}

// IsCordonedFor reports whether a cordon keeps a claim off this node.
func (l *Ledger) IsCordonedFor(c *Claim) bool {
	return l.node.Cordoned && !c.Options.GetIgnoresCordon()
}

// fit returns the trial placement of the claim on this node.
func (c *Claim) fit() scheduler.Fit {
	if c.forBundles() {
		return scheduler.NewFit(c.parts...)
	}
	return scheduler.NewFit(c.localRequest())
}

func (c *Claim) forBundles() bool { return len(c.parts) > 0 }

func (l *Ledger) state(node scheduler.Node) *scheduler.State {
	return &scheduler.State{Nodes: []scheduler.Node{node}, Local: node.ID}
}

func (l *Ledger) take(c *Claim, plan scheduler.Plan) {
	c.reservation = reservation{
		id: c.ID, purpose: forWorker, owner: c.Owner, plan: plan, bundle: c.Bundle, created: l.loop.Now(), worker: c,
		running: true,
	}
	l.insert(&c.reservation)
	l.addReclaimable(c)
	if !c.Instance.IsZero() {
		l.instances[c.Instance] = c
	}
	l.used.record(l.loop.Now(), c.Account, c.movable())
}

// Overcommit takes CPU and memory that are not free, for work that everything else waits for. Accelerators and custom
// resources may be real, so they are never taken twice.
func (l *Ledger) Overcommit(c *Claim) bool {
	exclusive := c.Need.Clone()
	delete(exclusive, yr.CPU)
	delete(exclusive, yr.Memory)
	plan := l.placeDespiteCordon(exclusive)
	if plan.Verdict != scheduler.Placed || c.InGroup() && len(exclusive) > 0 {
		return false
	}
	if c.InGroup() {
		if c.Bundle.Index == scheduler.AnyBundle {
			c.Bundle.Index = 0
		}
		if !l.groups.Known(c.Bundle) {
			return false
		}
	}
	l.take(c, scheduler.Assign(l.node.ID, c.Request(), plan.DeviceShares()))
	return true
}

// placeDespiteCordon finds free resources for work that belongs on this node already.
func (l *Ledger) placeDespiteCordon(need yr.Resources) scheduler.Plan {
	node := l.node
	node.Cordoned = false
	return scheduler.Place(l.state(node), scheduler.Request{Need: need})
}

// LendCPU lets others use the CPU of a blocked worker.
func (l *Ledger) LendCPU(c *Claim) {
	if !c.lent {
		l.setLent(&c.reservation, true)
		l.Changed()
	}
}

// ReclaimCPU undoes LendCPU. The free CPU is negative while others still use it.
func (l *Ledger) ReclaimCPU(c *Claim) {
	c.waitsSince = time.Time{}
	l.setLent(&c.reservation, false)
}

// LendInstanceCPU calls LendCPU or ReclaimCPU for the worker of an instance.
func (l *Ledger) LendInstanceCPU(instance yr.ID, lend bool) {
	switch c := l.instances[instance]; {
	case c == nil:
	case lend:
		l.LendCPU(c)
	default:
		l.ReclaimCPU(c)
	}
	l.ReportSoon()
}

// MarkEnding records that a worker is being stopped. It no longer counts towards its owner's share and quota.
func (l *Ledger) MarkEnding(c *Claim) {
	l.setEnding(&c.reservation)
	l.addReclaimable(c)
}

// Release frees the resources of a worker that has exited.
func (l *Ledger) Release(c *Claim) {
	l.MarkEnding(c)
	l.remove(&c.reservation)
	c.running = false
	l.removeReclaimable(c)
	if l.instances[c.Instance] == c {
		delete(l.instances, c.Instance)
	}
	if k := c.yieldsTo; k != nil && k.planned && !k.collected {
		l.hold(k, c.plan)
	}
	c.plan = scheduler.Plan{}
	l.Changed()
	l.ReportSoon()
	l.collectFreed()
	l.groups.Vacated(c.Bundle)
}

// FitsEmptyNode reports whether the claim would fit if nothing ran here.
func (l *Ledger) FitsEmptyNode(c *Claim) bool {
	return scheduler.Place(l.state(l.node), withoutAffinity(c.Request())).Verdict != scheduler.Never
}
