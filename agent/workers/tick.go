package workers

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"yr/agent/loop"
)

// The periodic work. A tick visits only the workers that have changed since the last one, and those whose timer is due.

const (
	// lendAfter is how long a worker must be blocked before its CPU may go to a new process.
	lendAfter = time.Millisecond
	// tickRunning is the interval of ticks while workers run calls, and no call waits behind those.
	tickRunning = 50 * time.Millisecond
	// poolsPerTick is how many of the pools with queued calls are dispatched in turn, for changes that nothing reports to them.
	poolsPerTick = 8
)

// activity decides how often the node ticks while it has a worker.
type activity int

const (
	inactive activity = iota
	running           // it has calls
	delaying          // calls may wait for it to connect, continue or finish
)

// ticks is the table's state for Tick.
type ticks struct {
	changed    []*Worker
	spare      []*Worker // an empty buffer for changed
	timers     loop.Timers[*Worker]
	workers    [delaying + 1]int // by their activity at their last tick
	backlogged []*pool           // have had calls that found no worker
	sweptAt    time.Time
}

// tickState is a worker's state for Tick.
type tickState struct {
	inTable  bool
	changed  bool // it is in ticks.changed
	timer    loop.Timer
	activity activity
}

// Changed must follow every change of a worker's calls or state. Its pool, the ledger and the next tick then look at it.
//
// hot: twice per call.
func (w *Worker) Changed() {
	if t := w.table; !w.ticks.changed {
		w.ticks.changed, t.ticks.changed = true, append(t.ticks.changed, w)
	}
	w.member.Changed()
	w.table.opt.Capacity.MayBeIdle(&w.Claim)
}

// Tick does the periodic work, and returns the time until the next tick.
func (t *Table) Tick() time.Duration {
	for tenant, fetches := range t.fetches {
		fetches.tick(t.opt.Objects.ShortOfMemory() || t.opt.Objects.ShortOfShare(tenant))
	}
	next := loop.TickIdle
	if len(t.throttled)+len(t.delayed)+t.requests.queue.Len() > 0 {
		next = loop.TickBusy
	}
	t.requests.serve()
	t.tickPools()
	return min(next, t.tickWorkers())
}

func (t *Table) tickPools() {
	for _, p := range slices.Collect(maps.Keys(t.throttled)) {
		delete(t.throttled, p)
		p.dispatch()
	}
	for p := range t.delayed {
		switch {
		case len(p.locality.waiting) > 0:
			p.dispatch()
		case p.locality.inUse.Len() > 0:
			p.dispatchByLocality(p.locality.nextQueues(), nil) // withdraws the demands of the empty queues
		default:
			delete(t.delayed, p)
		}
	}
	for range min(poolsPerTick, len(t.ticks.backlogged)) {
		p := t.ticks.backlogged[0]
		t.ticks.backlogged[0] = nil
		t.ticks.backlogged, p.backlogged = t.ticks.backlogged[1:], false
		p.dispatch()
	}
	if t.loop.Since(t.ticks.sweptAt) >= time.Duration(len(t.pools))*time.Millisecond { // the more pools, the less often
		t.ticks.sweptAt = t.loop.Now()
		maps.DeleteFunc(t.pools, func(_ poolKey, p *pool) bool { return p.retire() })
	}
}

func (t *Table) tickWorkers() time.Duration {
	k, next := &t.ticks, loop.TickIdle
	for _, w := range k.timers.TakeDue(t.loop.Now()) {
		w.Changed()
	}
	changed := k.changed
	k.changed = k.spare
	for _, w := range changed {
		w.ticks.changed = false
		if w.ticks.inTable {
			next = min(next, w.tick())
		}
	}
	clear(changed)
	k.spare = changed[:0]
	switch {
	case k.workers[delaying] > 0:
		t.loop.TickWhileChanging(loop.TickBusy)
	case k.workers[running] > 0 || len(k.changed) > 0:
		t.loop.TickWhileChanging(tickRunning)
	}
	if len(k.changed)+len(k.backlogged) > 0 || k.timers.DueBy(t.loop.Now().Add(loop.TickIdle)) {
		t.loop.KeepPace()
	}
	return next
}

// tick applies the worker's timeouts and sets its timer. It returns the delay of a tick that is needed unusually soon.
func (w *Worker) tick() (urgent time.Duration) {
	t, urgent := w.table, loop.Never
	if !w.killAt.IsZero() && t.loop.Now().After(w.killAt) {
		w.killAt = time.Time{}
		w.process.stop(false)
	}
	w.checkAborted()
	w.checkRecall()
	if !w.Connected() {
		w.setActivity(delaying)
		w.TickIn(tickRunning)
		w.process.watch()
		return urgent
	}
	w.owner.WorkerTick(w)
	if !w.killAt.IsZero() {
		w.TickIn(w.killAt.Sub(t.loop.Now()))
	}
	if awaitsRecall := !w.recalledAt.IsZero() && w.Tasks() > 1; awaitsRecall || len(w.aborted) > 0 {
		w.TickIn(0)
	}
	switch tasks := w.Tasks(); {
	case w.Blocked() || tasks > w.load.Concurrency:
		w.setActivity(delaying)
	case tasks > 0:
		w.setActivity(running)
	default:
		w.setActivity(inactive)
	}
	switch since := cmp.Or(w.blockedAt, w.programWaitsAt); {
	case since.IsZero():
	case t.loop.Since(since) >= lendAfter:
		t.opt.Capacity.LendWhileWaiting(&w.Claim, since)
	default:
		w.TickIn(0)
		if t.contended() {
			return lendAfter
		}
	}
	return urgent
}

// TickIn has the first tick after a delay visit the worker. Any earlier visit must ask again.
func (w *Worker) TickIn(delay time.Duration) {
	w.table.ticks.timers.Set(&w.ticks.timer, w, w.table.loop.Now().Add(delay))
}

func (w *Worker) setActivity(a activity) {
	counts := &w.table.ticks.workers
	counts[w.ticks.activity]--
	counts[a]++
	w.ticks.activity = a
}

func (w *Worker) startTicks() {
	w.ticks.inTable = true
	w.table.ticks.workers[inactive]++
	w.Changed()
}

func (w *Worker) stopTicks() {
	w.ticks.inTable = false
	w.setActivity(inactive)
	w.table.ticks.workers[inactive]--
	w.table.ticks.timers.Stop(&w.ticks.timer)
}

// Check verifies that every pool would find each of its workers that can take a call.
func (t *Table) Check() error {
	for _, p := range t.pools {
		for _, w := range p.workers {
			if !w.member.UpToDate(t.loop.Now()) {
				return fmt.Errorf("worker %s has changed, and its pool was not told", w.ID)
			}
		}
	}
	return nil
}
