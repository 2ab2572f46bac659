package capacity

import (
	"maps"
	"strings"
	"time"

	"yr/agent/groups"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/scheduler"
)

// Holder is the worker that a claim is for.
type Holder interface {
	// IdleSince returns since when a pool worker has had no work. It returns false for busy workers and for instances.
	IdleSince() (time.Time, bool)
	// Evict stops the worker. Unless code is OK, its instance's calls fail with that code.
	Evict(code yr.Code, reason string)
}

// Claim is the resources that one worker needs, and later holds.
type Claim struct {
	ID       yr.ID // of the worker
	Holder   Holder
	Tenant   yr.Tenant
	Options  *wirepb.Options
	Need     yr.Resources
	Instance yr.ID         // zero for a pool worker
	Restarts uint32        // of the instance
	Bundle   groups.Bundle // zero outside a resource group
	Assigned bool          // the leader or a peer has chosen this node, and has applied the affinity rules
	Born     time.Time

	plan   scheduler.Plan
	lent   bool // the worker is blocked, and others may use its CPU
	ending bool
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
	return q
}

func withoutAffinity(q scheduler.Request) scheduler.Request {
	q.Affinities, q.PreferredOrFail = nil, false
	return q
}

// inBundle returns resources under the names that they have in a bundle, such as CPU@group/0.
func inBundle(r yr.Resources, b groups.Bundle) yr.Resources {
	if b.Group.IsZero() {
		return r
	}
	return scheduler.Reserved(r, b.Group.String(), b.Index)
}

// cpu returns the CPU that the claim holds.
func (c *Claim) cpu() yr.Resources {
	cpu := c.plan.Take.Clone()
	maps.DeleteFunc(cpu, func(name string, _ yr.Milli) bool { return baseName(name) != yr.CPU })
	return cpu
}

// baseName is a resource's name without its bundle.
func baseName(name string) string {
	name, _, _ = strings.Cut(name, "@")
	return name
}

// explain replaces the group's ID in a reason of the scheduler by its name.
func (c *Claim) explain(reason string) string {
	if !c.InGroup() {
		return reason
	}
	return strings.ReplaceAll(reason, c.Bundle.Group.String(), c.Options.GetResourceGroup())
}

// Acquire takes the resources of a claim on this node. If they are short, it stops idle workers and fails with
// ResourceNotEnough; the queues are served again when those workers have exited.
func (l *Ledger) Acquire(c *Claim) error {
	if err := l.checkQuota(c); err != nil {
		return err
	}
	q := c.Request()
	if c.Assigned {
		q = withoutAffinity(q)
	}
	plan := scheduler.Place(l.state(l.node), q)
	switch plan.Verdict {
	case scheduler.Placed:
		if c.InGroup() {
			c.Bundle.Index = plan.Bundle
		}
		l.take(c, plan)
		l.ReportSoon()
		return nil
	case scheduler.Wait:
		plan.Code = yr.ResourceNotEnough
		for stopped := true; stopped && !l.fitsSoon(c); {
			stopped = l.stopIdle(c.Bundle.Group)
		}
	}
	return yr.E("schedule", plan.Code, "%s", c.explain(plan.Reason))
}

func (l *Ledger) state(node scheduler.Node) *scheduler.State {
	return &scheduler.State{Nodes: []scheduler.Node{node}, Local: node.ID}
}

func (l *Ledger) take(c *Claim, plan scheduler.Plan) {
	c.plan, l.claims[c.ID] = plan, c
	l.node.Take(plan)
}

// Overcommit takes CPU and memory that are not free, for work that everything else waits for. Accelerators and custom
// resources may be real, so they are never taken twice.
func (l *Ledger) Overcommit(c *Claim) bool {
	for name, amount := range c.Need {
		if name != yr.CPU && name != yr.Memory && (l.Free()[name] < amount || c.InGroup()) {
			return false
		}
	}
	if c.InGroup() {
		if c.Bundle.Index == scheduler.AnyBundle {
			c.Bundle.Index = 0
		}
		if !l.groups.Known(c.Bundle) {
			return false
		}
	}
	l.take(c, scheduler.Plan{Node: l.node.ID, Take: inBundle(c.Need, c.Bundle)})
	return true
}

// Restore takes the resources of a worker that has survived a restart of the daemon. The IDs of its accelerators are
// no longer known, so they count as free until it exits.
func (l *Ledger) Restore(c *Claim) {
	l.take(c, scheduler.Plan{Node: l.node.ID, Take: inBundle(c.Need, c.Bundle), Labels: c.Request().Labels, Bundle: c.Bundle.Index})
}

// LendCPU lets others use the CPU of a blocked worker.
func (l *Ledger) LendCPU(c *Claim) {
	if !c.lent {
		c.lent, l.changed = true, true
		l.node.Available.Add(c.cpu())
	}
}

// ReclaimCPU undoes LendCPU. The free CPU is negative while others still use it.
func (l *Ledger) ReclaimCPU(c *Claim) {
	if c.lent {
		c.lent = false
		l.node.Available.Sub(c.cpu())
	}
}

// MarkEnding records that a worker is being stopped. An instance may take long to exit, so only the resources of a pool
// worker count as free soon.
func (l *Ledger) MarkEnding(c *Claim) {
	if !c.ending && c.Instance.IsZero() {
		l.leaving.Add(c.plan.Take)
	}
	c.ending = true
}

// Release frees the resources of a worker that has exited.
func (l *Ledger) Release(c *Claim) {
	l.ReclaimCPU(c)
	l.node.Give(c.plan)
	if c.ending && c.Instance.IsZero() {
		l.leaving.Sub(c.plan.Take)
	}
	delete(l.claims, c.ID)
	c.plan, l.changed = scheduler.Plan{}, true
	l.ReportSoon()
	l.groups.Vacated(c.Bundle)
}

// FitsEmptyNode reports whether the claim would fit if nothing ran here.
func (l *Ledger) FitsEmptyNode(c *Claim) bool {
	for name, amount := range inBundle(c.Need, c.Bundle) {
		if l.node.Capacity[name] < amount {
			return false
		}
	}
	return true
}
