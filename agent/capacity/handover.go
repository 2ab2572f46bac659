package capacity

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"yr/agent/groups"
	"yr/pkg/yr"
	"yr/scheduler"
	"yr/scheduler/fair"
)

// Handing busy workers over to work that is under its share. All workers that package fair allows are marked, and the
// first of them to finish a call exits. Its resources are held for the waiting class, so that the old owner cannot take
// them back while a large claim waits for several workers.

const (
	// maxHandovers bounds the classes for which workers are marked.
	maxHandovers = 32
	// maxCachedShares bounds table.atShare.
	maxCachedShares = 4096
	// demandTTL is how long the node remembers the need of a peer or a workload, and holds resources for it.
	demandTTL = time.Second
	// yieldTimeout is how long a workload may take to stop an instance before another is asked for.
	yieldTimeout = 5 * time.Second
	// overdueAfter is how long a program may go without any worker before shares no longer count.
	overdueAfter = 10 * time.Second
)

// handover is the state of a class that takes busy workers.
type handover struct {
	planned       bool // it is in Ledger.handovers
	held          []*reservation
	expectedUntil time.Time
	grant         func() // informs the peer whose demand this is

	bundles   []groups.Bundle // those of the claim's parts, if the class is for a resource group
	collected bool            // held has exactly one reservation for each bundle that is not reserved yet
}

// victims returns the busy workers that may give way to a class. enough is false if even all of them would not help.
func (l *Ledger) victims(k *class) (victims []*Claim, enough bool) {
	if k.collected {
		return nil, true
	}
	l.remove(k.held...) // the class competes with the share that it had before the handover
	defer l.insert(k.held...)
	c := k.claim
	if c.Options.GetResourceGroup() != "" || slices.Contains(c.Avoid, l.node.ID) || l.quotaRefusal(c, nil) != nil {
		return nil, false
	}
	node, fit := l.withoutHandover(c, k), c.fit()
	if fit(node) != nil {
		return nil, true
	}
	if l.hasItsShare(k) {
		return nil, false
	}
	busy := l.busyRivals(c, k)
	need := resolve(node, fit, busy)
	if need == nil {
		return nil, false
	}
	inSlice := l.poolsInSlice()
	for turn := fair.Running; turn < fair.Overdue || turn == fair.Overdue && l.overdue(k); turn++ {
		allowed := func(other *Claim) bool {
			if turn == fair.Over && !other.Holder.SliceOver() {
				return l.usage.MayTake(c.Owner, need, other.Owner, other.plan.Take, fair.Running)
			}
			if turn == fair.Over && !inSlice[other.Owner] && l.usage.MayAlternate(c.Owner, need, other.Owner, other.plan.Take) {
				return true
			}
			return l.usage.MayTake(c.Owner, need, other.Owner, other.plan.Take, turn)
		}
		if chosen := choose(node, fit, l.allowedInSequence(busy, allowed)); len(chosen) > 0 {
			return slices.DeleteFunc(busy, func(other *Claim) bool { // a worker of the same size does as well
				return !allowed(other) || !slices.ContainsFunc(chosen, func(c *Claim) bool { return maps.Equal(c.plan.Take, other.plan.Take) })
			}), true
		}
	}
	return nil, false
}

// shareKey is equal for classes that may take the same workers.
type shareKey struct {
	owner fair.Owner
	shape string
	turn  fair.Turn
}

// hasItsShare reports true if the shares let no worker give way to a class. That is the usual state of a full node, and
// it lasts until a worker starts or ends.
func (l *Ledger) hasItsShare(k *class) bool {
	c := k.claim
	if c.forBundles() {
		return false
	}
	key := shareKey{c.Owner, c.Shape, fair.Over}
	if l.overdue(k) {
		key.turn = fair.Overdue
	}
	if has, known := l.atShare[key]; known {
		return has
	}
	if len(l.atShare) >= maxCachedShares {
		clear(l.atShare)
	}
	l.atShare[key] = !l.mayTakeAny(c, key.turn)
	return l.atShare[key]
}

func (l *Ledger) mayTakeAny(c *Claim, turn fair.Turn) bool {
	namesPatterns := len(c.Options.GetCustomResources()) > 0 // of accelerators, which the shares do not recognize
	examined := make(map[fair.Owner]yr.Resources)
	l.queue.visits += len(l.rows)
	for other := range l.workers {
		held := other.plan.Take
		if previous, found := examined[other.Owner]; other.Owner == c.Owner || found && maps.Equal(previous, held) {
			continue
		}
		examined[other.Owner] = held
		if l.usage.MayTake(c.Owner, c.Need, other.Owner, held, turn) || l.usage.MayAlternate(c.Owner, c.Need, other.Owner, held) ||
			namesPatterns && l.usage.Compare(c.Owner, other.Owner) < 0 {
			return true
		}
	}
	return false
}

// withoutHandover returns the node as a claim could have it without any busy worker giving way. k is its class, or nil.
func (l *Ledger) withoutHandover(c *Claim, k *class) scheduler.Node {
	node := l.snapshot()
	for _, other := range l.reclaimable() {
		if l.becomesFree(other, c, k) {
			node.Give(other.plan)
		}
	}
	return node
}

func (l *Ledger) becomesFree(worker, to *Claim, k *class) bool {
	return l.givesWayTo(worker, k) || l.leavesSoon(worker) || l.mayReclaim(to, worker)
}

// busyRivals returns the busy workers that could be stopped for a claim, from the largest share down.
func (l *Ledger) busyRivals(c *Claim, k *class) (busy []*Claim) {
	l.queue.visits += len(l.rows)
	for other := range l.workers {
		if other.Owner != c.Owner && l.mayYield(other, c) && !l.becomesFree(other, c, k) {
			busy = append(busy, other)
		}
	}
	slices.SortFunc(busy, func(a, b *Claim) int { return cmp.Or(l.usage.Compare(b.Owner, a.Owner), a.Born.Compare(b.Born)) })
	return busy
}

// givesWayTo reports whether a worker is exiting for a class, or its workload was recently asked to stop it for that class.
func (l *Ledger) givesWayTo(c *Claim, k *class) bool {
	return k != nil && c.yieldsTo == k && (c.ending || l.loop.Since(c.yieldedAt) < yieldTimeout)
}

// poolsInSlice returns the owners whose newest worker has not run for long enough to be worth its start.
func (l *Ledger) poolsInSlice() map[fair.Owner]bool {
	owners := make(map[fair.Owner]bool)
	for c := range l.workers {
		if !c.answered || !c.Holder.SliceOver() {
			owners[c.Owner] = true
		}
	}
	return owners
}

func (l *Ledger) overdue(k *class) bool {
	return k.claim.First && l.loop.Since(k.since) >= overdueAfter
}

// mayYield reports whether a worker can be stopped between two calls. The workloads of one tenant share their busy
// instances among themselves.
func (l *Ledger) mayYield(c, to *Claim) bool {
	if c.ending || c.InGroup() || c.lent || l.priority(c.Options) > l.priority(to.Options) {
		return false
	}
	if c.Instance.IsZero() {
		return c.Holder.MayYield()
	}
	return l.yielders[c.Instance] != nil && l.loop.Since(c.yieldedAt) >= 2*yieldTimeout && (to.Options.GetAccount() == "" || to.Tenant != c.Tenant)
}

// resolve returns the requested resources under their names on this node, which differ for accelerators.
// It returns nil if they do not fit even without the busy workers.
func resolve(node scheduler.Node, fit scheduler.Fit, busy []*Claim) yr.Resources {
	plans := fit(withoutWorkers(node, busy))
	if plans == nil {
		return nil
	}
	need := yr.Resources{}
	for i := range plans {
		need.Add(plans[i].Take)
	}
	return need
}

func withoutWorkers(node scheduler.Node, workers []*Claim) scheduler.Node {
	node = copyOf(node)
	for _, c := range workers {
		node.Give(c.plan)
	}
	return node
}

// allowedInSequence returns the workers that may all give way together.
func (l *Ledger) allowedInSequence(busy []*Claim, allowed func(*Claim) bool) (list []*Claim) {
	for _, c := range busy {
		if allowed(c) {
			list = append(list, c)
			l.usage.Remove(c.Owner, c.plan.Take)
			defer l.usage.Add(c.Owner, c.plan.Take)
		}
	}
	return list
}

// planHandover marks the workers that should give way to a class, or ends a handover that cannot succeed.
func (l *Ledger) planHandover(k *class) {
	victims, enough := l.victims(k)
	if !enough || !k.planned && (len(victims) == 0 || !l.admitHandover(k)) {
		l.endHandover(k)
		return
	}
	for _, c := range victims {
		c.marked = true
	}
	if len(victims) > 0 && !victims[0].Instance.IsZero() { // only its workload knows when it is between two requests
		victims[0].yieldsTo, victims[0].yieldedAt = k, l.loop.Now()
		l.addReclaimable(victims[0])
		l.yielders[victims[0].Instance]()
	}
}

// admitHandover keeps one account from using up the list of handovers.
func (l *Ledger) admitHandover(k *class) bool {
	own := 0
	for _, other := range l.handovers {
		if other.account == k.account {
			own++
		}
	}
	if own < maxHandovers/8 && len(l.handovers) < maxHandovers {
		k.planned, l.handovers = true, append(l.handovers, k)
		l.loop.Wake()
	}
	return k.planned
}

// endHandover also removes the class, unless work on this node waits in it.
func (l *Ledger) endHandover(k *class) {
	l.cancelHandover(k)
	l.dropIfUnused(k)
}

func (l *Ledger) cancelHandover(k *class) {
	if len(k.held) > 0 {
		l.remove(k.held...)
		l.ReportSoon()
		l.Changed()
	}
	k.planned, k.collected, k.held, l.handovers = false, false, nil, without(l.handovers, k)
}

// Yield reports whether a pool worker that has just finished a call must take no further one, and exit.
//
// hot: once per batch of results.
func (l *Ledger) Yield(c *Claim) bool {
	c.answered = true
	if !c.marked {
		return false
	}
	c.marked, c.answering = false, true
	defer func() { c.answering = false }()
	slices.SortStableFunc(l.handovers, func(a, b *class) int {
		if l.overdue(a) || l.overdue(b) {
			return a.since.Compare(b.since)
		}
		return cmp.Or(cmp.Compare(len(b.held), len(a.held)), l.compare(a, b)) // a handover that has begun is finished first
	})
	for _, k := range l.handovers {
		if k.wanted() == 0 && !l.loop.Now().Before(k.expectedUntil) {
			continue
		}
		if victims, _ := l.victims(k); slices.Contains(victims, c) {
			if l.overdue(k) && !c.Holder.SliceOver() {
				c.marked = true
				return false
			}
			c.yieldsTo = k
			l.MarkEnding(c)
			return true
		}
	}
	return false
}

// hold keeps the resources of an exited worker for the class to which it has given way.
func (l *Ledger) hold(k *class, plan scheduler.Plan) {
	plan.Labels = nil
	k.held = append(k.held, l.reserve(reservation{purpose: forHandover, owner: k.claim.Owner, plan: plan}))
	if k.claim.forBundles() {
		return
	}
	if k.tickets.Len() == 0 {
		k.expectedUntil = l.loop.Now().Add(demandTTL)
	}
	l.retry(k)
	l.grantIfReady(k)
}

// withHeld runs acquire with the resources that are held for a claim's class. If it succeeds, the rest of them are free.
func (l *Ledger) withHeld(c *Claim, acquire func() bool) {
	k := l.queue.classes[c.key()]
	if k == nil {
		acquire()
		return
	}
	l.remove(k.held...)
	if !acquire() {
		l.insert(k.held...)
		return
	}
	if len(k.held) > 0 {
		l.Changed()
	}
	k.held, k.expectedUntil, k.since = nil, time.Time{}, l.loop.Now()
	l.cancelHandover(k)
	l.queue.accounts = append(without(l.queue.accounts, k.account), k.account)
	l.dropIfUnused(k)
}

// SetYielder lets the node ask a workload to stop a busy instance that is over its share. nil withdraws that.
// yield is called under the lock, and the workload may ignore it.
func (l *Ledger) SetYielder(instance yr.ID, yield func()) {
	delete(l.yielders, instance)
	if yield != nil {
		l.yielders[instance] = yield
	}
}

// Holders lists who holds this node's resources.
func (l *Ledger) Holders() []yr.Holding { return l.usage.Holders() }

// describeHolders names the three largest holders for a tenant, which does not learn the names of other tenants' work.
func (l *Ledger) describeHolders(tenant yr.Tenant) string {
	if text, ok := l.holderText[tenant]; ok {
		return text
	}
	var parts []string
	holders := l.Holders()
	for _, h := range holders[:min(3, len(holders))] {
		if h.Tenant != tenant {
			h.Account = "another tenant"
		}
		parts = append(parts, fmt.Sprintf("%s holds %.0f%%", h.Account, 100*h.Share))
		l.holderText[tenant] = fmt.Sprintf("; on node %s, %s", l.node.ID, strings.Join(parts, ", "))
	}
	return l.holderText[tenant]
}

// Explain returns why a ticket waits and who holds the resources, or "" if it is not queued.
func (l *Ledger) Explain(t *Ticket) string {
	if t.class == nil {
		return ""
	}
	c := t.class.claim
	return strings.TrimRight(t.Reason(), ".\n") + l.describeHolders(c.Tenant) + l.demands[c.demandKey()].holders
}
