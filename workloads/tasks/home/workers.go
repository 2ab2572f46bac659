package home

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

// KeyPrefix begins the key of a worker.
const KeyPrefix = "wrk-"

const (
	keepIdle     = 2 * time.Second
	keepLastIdle = 10 * time.Second // the last worker of a function
)

// worker is a pool.Host that runs attempts of one function.
type worker struct {
	pool.Member
	h      *Home
	q      *queue
	key    string
	found  *Found  // it is that of an earlier home
	beside yr.Node // where it starts if there is no room

	host   Host         // nil while it starts
	id     string       // empty while it starts, unless it was found
	handed []tasks.ID   // nil: it is idle
	sent   bool         // or at least it may have them
	ending tasks.Ending // of an attempt that ends when the worker has
}

func (h *Home) newWorker(q *queue, key string) *worker {
	w := &worker{h: h, q: q, key: key}
	h.locked(func() { h.workers[key] = w })
	return w
}

func (h *Home) growWorker(q *queue) *worker {
	w := h.newWorker(q, KeyPrefix+rand.Text())
	w.beside = h.blockedParent(q)
	return w
}

// blockedParent is the node of a task that waits for the next one of a queue, if no worker of that queue may get to
// it. Otherwise parents could fill a cluster, and wait for ever.
func (h *Home) blockedParent(q *queue) yr.Node {
	isParent := func(id tasks.ID) bool { return h.running[id] != nil && h.running[id].Children }
	if !q.pool.Crowded() || len(q.head) == 0 || slices.ContainsFunc(q.pool.Ready, func(w *worker) bool { return !slices.ContainsFunc(w.handed, isParent) }) {
		return ""
	}
	next := h.load(idIn(q.head[0].key))
	if next == nil {
		return ""
	}
	parent := h.runs(next.Parent)
	if parent == nil {
		return ""
	}
	if h.isForeign(parent.ID) {
		found, _ := h.opt.Hosts.Find(h.life) // or the next start finds it
		if at := slices.IndexFunc(found, func(f Found) bool { return f.ID == parent.Last().Worker }); at >= 0 {
			return found[at].Node
		}
	}
	for _, w := range h.workers {
		if w.host != nil && w.id == parent.Last().Worker {
			return w.host.Node()
		}
	}
	return ""
}

// Start implements pool.Host.
func (w *worker) Start(ctx context.Context) (_ pool.Process, err error) {
	h := w.h
	var host Host
	if w.found != nil {
		host, err = h.opt.Hosts.Adopt(ctx, *w.found, h.term)
	} else if code, _, unread := h.opt.Records.Get(ctx, codePrefix+w.q.f.Version); unread != nil {
		err = unread
	} else {
		host, err = h.opt.Hosts.Start(ctx, Launch{Function: w.q.f, Code: code.Value, Key: w.key, Term: h.term, Beside: w.beside})
	}
	if err == nil {
		h.post(func() { w.host = host })
	}
	return host, err
}

// Started implements pool.Host.
func (w *worker) Started(err error) {
	h, q := w.h, w.q
	switch {
	case err == nil:
		if w.id = w.host.ID(); w.handed != nil {
			w.rejoin()
		}
	case w.found != nil:
		q.pool.Failure = nil // it says nothing of the next start
	case q.pool.Crowded():
	case slices.Contains(passing, yr.CodeOf(err)), len(q.pool.Ready) > 0:
		q.pool.Delay(time.Second)
	case h.fill(q):
		q.pool.Failure = nil
		for _, v := range h.first(q, atOnce) {
			h.change(v, func(v *tasks.Invocation) {
				v.Hand(&q.f.Policy, "", h.now)
				v.End(&q.f.Policy, tasks.Failed, "no worker could be started: "+err.Error(), h.now)
			})
		}
	}
}

// passing are the failures to start a worker that are the cluster's, not the function's. Even a node that is large enough may yet join.
var passing = []yr.Code{
	yr.ResourceConfigError, yr.Communication, yr.InitConnection, yr.Finalized, yr.ScheduleCancelled, yr.InstanceEvicted, yr.RateLimited, yr.StoreFull,
}

// Retired implements pool.Host.
func (*worker) Retired() {}

// Gone implements pool.Host.
func (w *worker) Gone(why error) {
	h := w.h
	h.locked(func() { delete(h.workers, w.key) })
	switch {
	case errors.Is(why, yr.InstanceDuplicated), errors.Is(why, pool.ErrReleased):
		h.end(errDeposed)
	case w.id != "":
		h.settle(w, why.Error())
		h.remove(workerPrefix + w.id)
	}
}

// rejoin asks a worker of an earlier home what has become of the attempts that it was handed.
func (w *worker) rejoin() {
	var work []Work
	for _, id := range w.handed {
		if v := w.h.attempt(w, id); v != nil {
			work = append(work, Work{ID: id, Attempt: len(v.Attempts), Wakes: v.Last().Wakes})
		}
	}
	w.call(0, func() ([]News, error) { return w.host.Rejoin(w.Life, work, w.h.term) })
}

// call waits for a worker beside the loop. fresh is how many attempts it is given now.
func (w *worker) call(fresh int, run func() ([]News, error)) {
	h := w.h
	if w.Life.Err() != nil {
		return
	}
	w.sent = true
	h.working.Go(func() {
		begun := time.Now()
		news, err := run()
		if err != nil {
			w.Kill(err)
			return
		}
		took := time.Since(begun)
		h.post(func() {
			if h.hear(w, news); slices.ContainsFunc(news, func(n News) bool { return n.Remains }) {
				w.Kill(errors.New("something of its attempt still ran"))
				return
			}
			if h.settle(w, "its worker did not say how it came out"); fresh > 0 {
				w.q.learn(fresh, took)
			}
			w.End(time.Now(), took)
		})
	})
}

// attempt returns an invocation if this worker runs it.
func (h *Home) attempt(w *worker, id tasks.ID) *tasks.Invocation {
	if v := h.running[id]; v != nil && v.Last().Worker == w.id {
		return v
	}
	return nil
}

// settle ends the attempts that a worker still has: as lost, unless it is known that they have not begun.
func (h *Home) settle(w *worker, why string) {
	if w.handed == nil {
		return
	}
	for _, id := range w.handed {
		if v := h.attempt(w, id); v != nil && (!w.sent || v.Last().Started == 0) {
			h.change(v, (*tasks.Invocation).TakeBack)
		} else if v != nil {
			ending := tasks.Ending{Outcome: tasks.Lost, Why: why}
			if v.Last().Finished != 0 {
				ending.Final, ending.Halted = w.ending.Final, w.ending.Halted
			}
			h.change(v, func(v *tasks.Invocation) { v.Finish(&w.q.f.Policy, ending, h.now) })
		}
	}
	h.release(w.q)
	w.handed, w.sent = nil, false
}

func (h *Home) release(q *queue) {
	if h.busy[q.limit]--; h.busy[q.limit] == 0 {
		delete(h.busy, q.limit)
	}
}

// watchWorkers stops attempts that are late, and ends workers that do not obey.
func (h *Home) watchWorkers() {
	for _, w := range h.workers {
		p := &w.q.f.Policy
		for _, id := range w.handed {
			switch v := h.attempt(w, id); {
			case v == nil:
			case v.MustStop(p, h.now) != "":
				h.change(v, timePasses)
			case v.MustDie(p, h.now) && w.host != nil:
				w.Kill(fmt.Errorf("it was killed %g s after it was told to stop", p.Grace))
			}
		}
	}
}
