package capacity

import (
	"cmp"
	"container/list"
	"slices"
	"sort"
	"strings"
	"time"

	"yr/agent/loop"
	"yr/pkg/yr"
	"yr/scheduler"
	"yr/scheduler/fair"
)

// The work that waits for resources. Waiting costs nothing: the queue is served when resources change, and a few
// retries on a timer cover the changes on other nodes.

const (
	// Each retryInterval, retriesPerTick classes are tried again in turn.
	retryInterval, retriesPerTick = 50 * time.Millisecond, 2
	// After retries that have failed, the next ones wait pausePerVisit for each worker that they have examined, up to
	// maxRetryPause. So work that cannot start costs a large node no more than a small one.
	pausePerVisit, maxRetryPause = 100 * time.Microsecond, demandTTL / 2
	// maxFailures is how many classes of an account may fail again in one pass before the rest are left to the timer.
	maxFailures = 32
	// maxPasses bounds the passes in one critical section.
	maxPasses = 4
	// maxArrivals bounds queue.arrivals.
	maxArrivals = 1024
)

// Waiter is a pool or an instance that needs workers.
type Waiter interface {
	// Wanted is the number of workers that it needs now.
	Wanted() int
	// TryStart tries to start one. After a success, the waiter cancels its ticket.
	TryStart()
}

// Ticket is a waiter's place in the queue. The zero value is not queued.
type Ticket struct {
	class   *class
	element *list.Element
	waiter  Waiter
}

// classKey is equal for claims that fit in the same places and have the same rank.
type classKey struct {
	owner    fair.Owner
	shape    string
	distinct any
}

// class is the waiters with one key, in order. Only the first is tried, so a long queue costs as much as a short one.
type class struct {
	key     classKey
	claim   *Claim // stands for all waiters
	account *account
	tickets list.List
	reason  string
	since   time.Time // when it last got a worker on this node, or began to wait
	fresh   bool      // it must be tried, whatever is free on this node
	listed  bool      // it is in its account's todo
	handover

	machine yr.MachineWait
}

// account is the classes of one program or workload, in the order in which they are served.
type account struct {
	owner    fair.Owner
	classes  []*class
	cursor   int      // of the timer's retries
	todo     []*class // for the present or the next pass
	failures int      // in the present pass
}

type queue struct {
	classes    map[classKey]*class
	accounts   []*account // the one that was served last is at the end
	waiting    int        // tickets in all classes
	due        bool       // a pass runs at the end of the critical section
	rescan     bool       // that pass considers every class, and not only those in the accounts' todo
	scheduling bool       // a pass is running
	cursor     int        // the account of the timer's last retry
	retryAt    time.Time  // of the timer's next retries
	visits     int        // the workers that searches have examined since the timer's last retries began

	// arrivals is the classes that have got a new first waiter since resources last changed. They are numbered from
	// firstArrival, and each worker remembers up to which number it has been offered.
	arrivals     []*class
	firstArrival int
}

// Wait queues a waiter for workers like c. It is tried at the end of the critical section, and then whenever it may fit.
func (l *Ledger) Wait(t *Ticket, w Waiter, c *Claim) {
	l.Cancel(t)
	k := l.classOf(c)
	*t = Ticket{k, k.tickets.PushBack(t), w}
	l.queue.waiting++
	if k.tickets.Len() == 1 {
		l.retry(k)
	}
}

// Cancel removes a ticket from the queue, if it is there.
func (l *Ledger) Cancel(t *Ticket) {
	k := t.class
	if k == nil {
		return
	}
	first := k.tickets.Front() == t.element
	k.tickets.Remove(t.element)
	*t = Ticket{}
	l.queue.waiting--
	if k.tickets.Len() == 0 {
		l.dropIfUnused(k)
	} else if first {
		l.retry(k)
	}
}

// Queued reports whether the ticket is in the queue.
func (t *Ticket) Queued() bool { return t.class != nil }

// SetReason records why the ticket and its equals wait.
func (t *Ticket) SetReason(reason string) {
	if t.class != nil {
		t.class.reason = reason
	}
}

// Reason returns why the ticket waits, or "" if it is not queued.
func (t *Ticket) Reason() string {
	if t.class == nil {
		return ""
	}
	return cmp.Or(t.class.reason, WaitsFor(t.class.claim.Need))
}

// Waiting is the number of pools and instances in the queue.
func (l *Ledger) Waiting() int { return l.queue.waiting }

// Changed has all waiting work reconsidered at the end of the critical section.
func (l *Ledger) Changed() {
	q := &l.queue
	q.due, q.rescan = true, true
	q.firstArrival += len(q.arrivals) + 1
	q.arrivals = nil
}

// RequestPass has Schedule run a pass that retries no waiting work by itself.
func (l *Ledger) RequestPass() { l.queue.due = true }

// OfferIdle lets waiting work take the resources of a worker that has become idle. A program's worker is idle after
// each of its calls, so a class that could not use it is not asked again until resources change, or it stays idle.
//
// hot: once per call of a program that makes one call at a time.
func (l *Ledger) OfferIdle(c *Claim) {
	q := &l.queue
	seen := c.offeredUpTo - q.firstArrival
	c.offeredUpTo = q.firstArrival + len(q.arrivals)
	if seen < 0 {
		q.due, q.rescan = true, true
		return
	}
	for _, k := range q.arrivals[seen:] {
		l.list(k)
	}
}

// offerLongIdle repeats the offer of workers that have stayed idle. Several of them may be enough together.
func (l *Ledger) offerLongIdle() {
	for _, c := range l.reclaimable() {
		since, idle := l.idleSince(c)
		if idle && l.loop.Since(since) >= reportIdleAfter && !c.longIdleSince.Equal(since) {
			c.longIdleSince = since
			l.queue.due, l.queue.rescan = true, true
		}
	}
}

func (l *Ledger) classOf(c *Claim) *class {
	q, key := &l.queue, c.key()
	if k := q.classes[key]; k != nil {
		return k
	}
	owner := c.Owner
	owner.Queue = ""
	i := slices.IndexFunc(q.accounts, func(a *account) bool { return a.owner == owner })
	if i < 0 {
		i, q.accounts = len(q.accounts), append(q.accounts, &account{owner: owner})
	}
	a := q.accounts[i]
	k := &class{key: key, claim: c, account: a, since: l.loop.Now()}
	at := sort.Search(len(a.classes), func(i int) bool { return l.rank(a.classes[i]) > l.rank(k) })
	q.classes[key], a.classes = k, slices.Insert(a.classes, at, k)
	return k
}

// rank orders the classes of an account: by priority, then instances, pools without a worker, and the other pools.
func (l *Ledger) rank(k *class) int {
	rank := -3 * l.priority(k.claim.Options)
	switch {
	case k.claim.Queue == "":
		return rank
	case k.claim.First:
		return rank + 1
	}
	return rank + 2
}

// dropIfUnused removes a class that has no waiter here, unless a peer or a workload is expected to come for its handover.
func (l *Ledger) dropIfUnused(k *class) {
	q, a := &l.queue, k.account
	if k.tickets.Len() > 0 || q.classes[k.key] != k || k.planned && l.loop.Now().Before(k.expectedUntil) {
		return
	}
	l.cancelHandover(k)
	delete(q.classes, k.key)
	a.classes = without(a.classes, k)
	if len(a.classes) == 0 {
		q.accounts = without(q.accounts, a)
	}
}

func without[T comparable](list []T, item T) []T {
	if i := slices.Index(list, item); i >= 0 {
		return slices.Delete(list, i, i+1)
	}
	return list
}

// retry has a class tried, whatever is free on this node.
func (l *Ledger) retry(k *class) {
	if len(l.queue.arrivals) == maxArrivals {
		l.Changed()
	}
	k.fresh, l.queue.arrivals = true, append(l.queue.arrivals, k)
	l.list(k)
}

// list adds a class to the present or the next pass.
func (l *Ledger) list(k *class) {
	if k.listed || k.tickets.Len() == 0 {
		return
	}
	a := k.account
	at := sort.Search(len(a.todo), func(i int) bool { return l.rank(a.todo[i]) > l.rank(k) })
	k.listed, a.todo = true, slices.Insert(a.todo, at, k)
	if !l.queue.scheduling {
		l.RequestPass()
	}
}

// Schedule serves the queue if anything has changed. first runs ahead of each pass.
//
// hot: once per critical section.
func (l *Ledger) Schedule(first func()) {
	for pass := 0; l.queue.due && !l.loop.Recovering(); pass++ {
		if pass == maxPasses {
			l.loop.Wake()
			return
		}
		rescan := l.queue.rescan
		l.queue.due, l.queue.rescan = false, false
		if rescan {
			l.groups.Place()
		}
		l.advanceContenders()
		first()
		if rescan && l.queue.waiting > 0 {
			l.listAll()
		}
		l.serve()
	}
}

// listAll adds every class to the pass that is worth trying.
func (l *Ledger) listAll() {
	obtainable := l.obtainable()
	for _, a := range l.queue.accounts {
		a.todo = a.todo[:0]
		for _, k := range a.classes {
			k.listed = k.worthTrying(obtainable)
			if k.listed {
				a.todo = append(a.todo, k)
			}
		}
	}
}

// serve gives one worker at a time to the account with the smallest share. Work that does not fit lets other work pass.
func (l *Ledger) serve() {
	q := &l.queue
	for _, a := range q.accounts {
		a.failures = 0
	}
	q.scheduling = true
	for a := l.nextAccount(); a != nil; a = l.nextAccount() {
		k := a.todo[0]
		k.listed, a.todo = false, a.todo[1:]
		if (k.fresh || k.planned || a.failures < maxFailures) && !l.try(k) {
			a.failures++
		}
	}
	q.scheduling = false
}

func (l *Ledger) nextAccount() (next *account) {
	for _, a := range l.queue.accounts {
		if len(a.todo) > 0 && (next == nil || l.compare(a.todo[0], next.todo[0]) < 0) {
			next = a
		}
	}
	return next
}

// compare orders the classes of different accounts.
func (l *Ledger) compare(a, b *class) int {
	return cmp.Or(cmp.Compare(l.priority(b.claim.Options), l.priority(a.claim.Options)), l.usage.Compare(a.claim.Owner, b.claim.Owner))
}

// try attempts to start a worker for the first waiter of a class, and reports whether the class has advanced.
func (l *Ledger) try(k *class) bool {
	first, fresh := k.tickets.Front(), k.fresh
	k.fresh = false
	if first == nil {
		return true
	}
	if t := first.Value.(*Ticket); t.waiter.Wanted() > 0 {
		t.waiter.TryStart()
	} else {
		l.Cancel(t)
	}
	if k.tickets.Front() != first {
		return true
	}
	if k.claim.Options.GetPlacement() != "" { // a workload gives up after a moment, and then asks again
		k.expectedUntil = l.loop.Now().Add(demandTTL)
	}
	if fresh {
		l.planHandover(k)
	}
	return false
}

// wanted is about how many workers the class needs.
func (k *class) wanted() int {
	if k.tickets.Len() == 1 {
		return k.tickets.Front().Value.(*Ticket).waiter.Wanted()
	}
	return k.tickets.Len()
}

// obtainable returns the resources outside bundles that are free or idle. Accelerators are also summed up by their
// type, because requests name them by patterns.
func (l *Ledger) obtainable() yr.Resources {
	r, devices := l.Free().Clone(), yr.Resources{}
	for _, c := range l.reclaimable() {
		if _, idle := l.idleSince(c); idle {
			r.Add(c.plan.Take)
		}
	}
	for name, amount := range r {
		if kind := scheduler.DeviceType(name); kind != "" && !strings.Contains(name, "@") {
			devices[kind] += amount
		}
	}
	r.Add(devices)
	return r
}

// worthTrying is a quick test that rules out most classes that cannot get a worker.
func (k *class) worthTrying(obtainable yr.Resources) bool {
	switch {
	case k.fresh, k.planned: // it has not been tried, or resources are held for it
		return true
	case k.claim.Options.GetResourceGroup() != "": // its bundles may be on other nodes
		return true
	}
	mayOvercommit := k.key.distinct != nil // as nested calls may
	for name, amount := range k.claim.Need {
		if mayOvercommit && (name == yr.CPU || name == yr.Memory) {
			continue
		}
		if amount > obtainable[cmp.Or(scheduler.DeviceType(name), name)] {
			return false
		}
	}
	return true
}

// Tick retries a few classes, and returns the time until the next tick.
func (l *Ledger) Tick() time.Duration {
	q := &l.queue
	l.groups.Place()
	l.advanceContenders()
	if l.groups.HasPending() {
		l.loop.KeepPace()
	}
	if len(q.accounts) == 0 || l.loop.Recovering() {
		return loop.TickIdle
	}
	if wait := q.retryAt.Sub(l.loop.Now()); wait > 0 {
		return wait
	}
	q.visits = 0
	advanced := false
	l.offerLongIdle()
	for _, k := range slices.Clone(l.handovers) {
		l.dropIfUnused(k)
		if len(k.held) > 0 {
			l.planHandover(k)
		}
	}
	for i := 0; i < min(retriesPerTick, len(q.classes)); i++ {
		q.cursor++
		a := q.accounts[q.cursor%len(q.accounts)]
		a.cursor++
		k := a.classes[a.cursor%len(a.classes)]
		k.fresh = true
		if k.tickets.Len() > 0 && l.try(k) {
			advanced = true
		}
	}
	pause := min(max(retryInterval, time.Duration(q.visits)*pausePerVisit), maxRetryPause)
	if advanced { // another node may have resources for the next classes too
		pause = time.Millisecond
	}
	q.retryAt = l.loop.Now().Add(pause)
	return pause
}
