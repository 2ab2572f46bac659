package controller

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"yr/pkg/yr"
	"yr/workloads/pool"
	"yr/workloads/tasks"
)

// KeyPrefix is the prefix of every worker key.
const KeyPrefix = "wrk-"

const (
	idleTimeout     = 2 * time.Second
	lastIdleTimeout = 10 * time.Second // for the last worker of a function
)

// worker is a pool.Host that runs attempts of one function.
type worker struct {
	pool.Member
	c          *Controller
	q          *queue
	key        string
	orphan     *Orphan // set if the worker is adopted from an earlier controller
	overcommit yr.Node // see Launch.Overcommit
	lender     yr.Node // see Launch.Lender

	newerSecrets string // those of its queue when it was started; empty if it is adopted

	host     Host       // nil while starting
	id       string     // empty while starting, unless adopted
	assigned []tasks.ID // nil while idle
	sent     bool       // the process may have received the assigned attempts
	reports  int        // how often it has reported during its current batch
	shared   bool       // host is a SharedHost
	limit    int        // how many attempts a shared worker may run, given those that it has

	endings map[tasks.ID]tasks.Ending // applied once the process has exited; see Update.StillRunning
}

func (c *Controller) newWorker(q *queue, key string) *worker {
	w := &worker{c: c, q: q, key: key, endings: map[tasks.ID]tasks.Ending{}}
	c.locked(func() { c.workers[key] = w })
	return w
}

func (c *Controller) addWorker(q *queue) *worker {
	w := c.newWorker(q, KeyPrefix+rand.Text())
	w.overcommit, w.newerSecrets = c.blockedParent(q), q.newerSecrets
	if w.overcommit == "" {
		w.lender = c.lenderFor(q)
	}
	return w
}

// blockedParent returns the node of the running parent of a queue's next invocation, if the cluster is full and no worker of the queue can
// get to that invocation. A worker is then overcommitted there. Otherwise parents could fill the cluster and wait forever.
func (c *Controller) blockedParent(q *queue) yr.Node {
	isParent := func(id tasks.ID) bool { return c.running[id] != nil && c.running[id].Children }
	if !q.pool.OutOfCapacity() || len(q.head) == 0 || slices.ContainsFunc(q.pool.Ready, func(w *worker) bool { return !slices.ContainsFunc(w.assigned, isParent) }) {
		return ""
	}
	next := c.load(idIn(q.head[0].key))
	if next == nil {
		return ""
	}
	parent := c.findRunning(next.Parent)
	if parent == nil {
		return ""
	}
	if c.locator.isRemote(parent.ID) {
		found, _ := c.opt.Hosts.Find(c.ctx) // on failure, the next start tries again
		if at := slices.IndexFunc(found, func(f Orphan) bool { return f.ID == parent.Last().Worker }); at >= 0 {
			return found[at].Node
		}
	}
	for _, w := range c.workers {
		if w.host != nil && w.id == parent.Last().Worker {
			return w.host.Node()
		}
	}
	return ""
}

// Start implements pool.Host.
func (w *worker) Start(ctx context.Context) (_ pool.Process, err error) {
	c := w.c
	var host Host
	if w.orphan != nil {
		host, err = c.opt.Hosts.Adopt(ctx, *w.orphan, c.term)
	} else if code, _, readErr := c.opt.Records.Get(ctx, codePrefix+w.q.function.Version); readErr != nil {
		err = readErr
	} else {
		host, err = c.opt.Hosts.Start(ctx, Launch{
			Function: withSecrets(w.q.function, w.newerSecrets), Code: code.Value,
			Key: w.key, Term: c.term, Overcommit: w.overcommit, Lender: w.lender,
			Shared: w.q.function.Policy.WorkerConcurrency > 1 && w.lender == "",
		})
	}
	if err == nil {
		c.submit(func() { w.host = host })
	}
	return host, err
}

// Started implements pool.Host.
func (w *worker) Started(err error) {
	c, q := w.c, w.q
	switch {
	case err == nil:
		w.id = w.host.ID()
		_, w.shared = w.host.(SharedHost)
		if w.assigned != nil {
			w.rejoin()
		}
	case w.orphan != nil:
		q.pool.Failure = nil // a failed adoption does not predict a failed start
	case q.pool.OutOfCapacity():
	case slices.Contains(transientCodes, yr.CodeOf(err)), len(q.pool.Ready) > 0:
		q.pool.Delay(time.Second)
	case q.fill():
		q.pool.Failure = nil
		for _, v := range c.nextBatch(q, pageSize) {
			c.change(v, func(v *tasks.Invocation) {
				v.Assign(&q.function.Policy, "", c.now)
				v.End(&q.function.Policy, tasks.Failed, "no worker could be started: "+err.Error(), c.now)
			})
		}
	}
}

// transientCodes are start failures caused by the cluster rather than the function. ResourceConfigError counts because a large enough node
// may still join.
var transientCodes = []yr.Code{
	yr.ResourceConfigError, yr.Communication, yr.InitConnection, yr.Finalized, yr.ScheduleCancelled, yr.InstanceEvicted, yr.RateLimited, yr.StoreFull,
	yr.DiskFull,
}

// Retired implements pool.Host.
func (*worker) Retired() {}

// Gone implements pool.Host.
func (w *worker) Gone(cause error) {
	c := w.c
	c.locked(func() { delete(c.workers, w.key) })
	switch {
	case errors.Is(cause, yr.InstanceDuplicated), errors.Is(cause, pool.ErrReleased):
		c.stop(errDeposed)
	case w.id != "":
		w.endAttempts(cause.Error())
		c.store.remove(workerPrefix + w.id)
	}
}

// rejoin collects the results of the attempts that an earlier controller assigned to this worker.
func (w *worker) rejoin() {
	var work []Work
	for _, id := range w.assigned {
		if v := w.attempt(id); v != nil {
			work = append(work, Work{ID: id, Attempt: len(v.Attempts), Wakes: v.Last().Wakes})
		}
	}
	if w.shared {
		w.exchange(Exchange{Term: w.c.term, Work: work, Rejoin: true})
		return
	}
	w.call(0, func() ([]Update, error) { return w.host.Rejoin(w.Ctx, work, w.c.term) })
}

// call has the worker run a batch, and applies the response. fresh is the number of newly assigned attempts.
func (w *worker) call(fresh int, run func() ([]Update, error)) {
	w.reports = 0
	var took time.Duration
	timed := func() ([]Update, error) {
		begun := time.Now()
		updates, err := run()
		took = time.Since(begun)
		return updates, err
	}
	w.send(timed, func(updates []Update) {
		if !w.apply(updates) {
			return
		}
		w.endAttempts("its worker did not say how it came out")
		if fresh > 0 {
			w.q.adjustBatchSize(fresh, took, w.reports)
		}
		w.End(time.Now(), took)
	})
}

// send runs a request to the worker outside the event loop, and handles the response on the loop.
func (w *worker) send(request func() ([]Update, error), handle func([]Update)) {
	if w.Ctx.Err() != nil {
		return
	}
	w.sent = true
	w.c.wg.Go(func() {
		updates, err := request()
		if err != nil {
			w.Kill(err)
			return
		}
		w.c.submit(func() { handle(updates) })
	})
}

// apply applies a response, and reports whether the worker can go on.
func (w *worker) apply(updates []Update) bool {
	w.c.applyUpdates(w, updates)
	if slices.ContainsFunc(updates, func(u Update) bool { return u.StillRunning }) {
		w.Kill(errors.New("something of its attempt still ran"))
		return false
	}
	return true
}

// concurrent returns how many attempts a busy worker runs at once.
func (w *worker) concurrent() int {
	if w.shared {
		return len(w.assigned)
	}
	return 1
}

// attempt returns an invocation if this worker runs it.
func (w *worker) attempt(id tasks.ID) *tasks.Invocation {
	if v := w.c.running[id]; v != nil && v.Last().Worker == w.id {
		return v
	}
	return nil
}

// endAttempts marks the worker's remaining attempts as lost. Attempts that are known not to have started are requeued instead.
func (w *worker) endAttempts(cause string) {
	if w.assigned == nil {
		return
	}
	for _, id := range w.assigned {
		if v := w.attempt(id); v != nil && (!w.sent || v.Last().Started == 0) {
			w.c.change(v, (*tasks.Invocation).Unassign)
		} else if v != nil {
			ending := tasks.Ending{Outcome: tasks.Lost, Reason: tasks.LossReason(cause, w.concurrent())}
			if v.Last().Finished != 0 {
				ending.Final, ending.Halted = w.endings[id].Final, w.endings[id].Halted
			}
			w.c.change(v, func(v *tasks.Invocation) { v.Finish(&w.q.function.Policy, ending, w.c.now) })
		}
	}
	for range w.concurrent() {
		w.c.busy.release(w.q)
	}
	w.assigned, w.sent = nil, false
}

// enforceTimeouts requests overdue attempts to stop, and kills workers that exceed the grace period.
func (c *Controller) enforceTimeouts() {
	for _, w := range c.workers {
		p := &w.q.function.Policy
		for _, id := range w.assigned {
			switch v := w.attempt(id); {
			case v == nil:
			case v.MustStop(p, c.now) != "":
				c.change(v, noEvent)
			case v.MustKill(p, c.now) && w.host != nil:
				w.Kill(fmt.Errorf("it was killed %g s after it was told to stop", p.Grace))
			}
		}
	}
}
