package capacity

// What the leader needs to size node pools: the work that waits here for resources.

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/scheduler"
	"yr/scheduler/fair"
)

// Backlog is the work behind a waiter.
type Backlog struct {
	Kind, Name string // see yr.DemandView
	Workers    int    // how many more it could keep busy
	Waiting    int    // calls; 1 for an instance
}

// Backlogger is a Waiter whose work counts as unmet demand.
type Backlogger interface{ Backlog() Backlog }

// shortage is the workers that a workload lacks. A workload does not wait in the queue, but tries again and again.
type shortage struct {
	claim        Claim
	lacking      func() int
	since, until time.Time
}

// SetShortage records for ttl that a workload lacks workers with these options. key tells its pools apart. lacking
// returns the number of workers and must not block; nil ends the shortage.
func (l *Ledger) SetShortage(key any, tenant yr.Tenant, o *wirepb.Options, lacking func() int, ttl time.Duration) {
	c, now := NewClaim(fair.Owner{Tenant: tenant, Account: o.GetAccount()}, o), l.loop.Now()
	c.Distinct = key
	old, known := l.shortages[c.key()]
	if lacking == nil {
		delete(l.shortages, c.key())
	} else {
		l.shortages[c.key()] = shortage{claim: c, lacking: lacking, since: cmp.Or(old.since, now), until: now.Add(ttl)}
	}
	if known != (lacking != nil) {
		l.ReportSoon()
	}
}

// Unmet returns the work of this node that waits for resources, the oldest first.
func (l *Ledger) Unmet() []scheduler.Demand {
	now, list := l.loop.Now(), l.groups.Unmet()
	add := func(c Claim, b Backlog, since time.Time) {
		if b.Waiting == 0 {
			return
		}
		c.Avoid = nil // a worker that fails to start would fail on a new node too
		request := c.Request()
		request.Group, request.Priority = c.Options.GetResourceGroup(), l.priority(c.Options)
		list = append(list, scheduler.Demand{
			Kind: b.Kind, Name: b.Name, Count: b.Workers, Waiting: b.Waiting, Age: now.Sub(since),
			Shape: scheduler.Group{Bundles: []scheduler.Request{request}},
		})
	}
	for _, k := range l.queue.classes {
		if k.claim.Options.GetPlacement() == "" { // a workload reports its own shortage
			add(*k.claim, k.backlog(), k.since)
		}
	}
	maps.DeleteFunc(l.shortages, func(_ classKey, s shortage) bool { return now.After(s.until) })
	oldest, counts := map[classKey]shortage{}, map[classKey]int{}
	for key, s := range l.shortages {
		key.distinct = nil // many equal sandboxes are one demand
		counts[key] += max(0, s.lacking())
		if other, known := oldest[key]; !known || s.since.Before(other.since) {
			oldest[key] = s
		}
	}
	for key, s := range oldest {
		kind, name, _ := strings.Cut(s.claim.Account, " ")
		add(s.claim, Backlog{Kind: cmp.Or(kind, "instance"), Name: name, Workers: counts[key], Waiting: counts[key]}, s.since)
	}
	slices.SortFunc(list, func(a, b scheduler.Demand) int { return cmp.Compare(b.Age, a.Age) })
	return list
}

// backlog adds up the waiters of a class, under the name of the first.
func (k *class) backlog() (sum Backlog) {
	for e := k.tickets.Front(); e != nil; e = e.Next() {
		waiter, ok := e.Value.(*Ticket).waiter.(Backlogger)
		if !ok {
			continue
		}
		b := waiter.Backlog()
		if !k.claim.Instance.IsZero() { // each instance needs one worker, and there may be very many
			b.Workers, b.Waiting = k.tickets.Len(), k.tickets.Len()
			return b
		}
		sum.Kind, sum.Name = cmp.Or(sum.Kind, b.Kind), cmp.Or(sum.Name, b.Name)
		sum.Workers += b.Workers
		sum.Waiting += b.Waiting
	}
	return sum
}

// reportIfGrowing keeps the leader's view of the demand fresh while that may start nodes. It needs no lock.
func (l *Ledger) reportIfGrowing(g yr.Growth) {
	if g.Possible {
		l.ReportSoon()
	}
}

// ObserveGrowth records what the pools can do for the ticket and its equals.
func (t *Ticket) ObserveGrowth(g yr.Growth) {
	if t.class != nil {
		t.class.machine.Observe(g)
	}
}

// MachineStarting reports whether a machine that could hold the ticket is starting.
func (t *Ticket) MachineStarting() bool { return t.class != nil && t.class.machine.Starting() }
