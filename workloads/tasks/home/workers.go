package home

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"yr/pkg/yr"
	"yr/workloads/tasks"
)

// KeyPrefix begins the key of a worker.
const KeyPrefix = "wrk-"

const (
	keepIdle     = 2 * time.Second
	keepLastIdle = 10 * time.Second // the last worker of a function; less than calls and requests wait for room
	crowdedPause = 200 * time.Millisecond
	givingPause  = time.Second // in which a queue does not take back the room that it gave
	maxAskPause  = 10 * time.Second
)

// worker is a host as the loop knows it.
type worker struct {
	q    *queue
	key  string
	id   string // empty while it starts
	work chan []Work
	stop context.CancelCauseFunc

	handed  []tasks.ID // nil: it is idle
	since   time.Time  // it is busy, or idle
	leaving bool       // it is handed no more
}

func (w *worker) idle() bool { return w.id != "" && w.handed == nil && !w.leaving }

// retire ends a worker when it has done what it has.
func (w *worker) retire() {
	if w.leaving = true; w.handed == nil {
		w.stop(nil)
	}
}

func (h *Home) startWorker(q *queue) {
	ctx, stop := context.WithCancelCause(h.life)
	w := &worker{q: q, key: KeyPrefix + rand.Text(), work: make(chan []Work, 1), stop: stop}
	q.workers = append(q.workers, w)
	h.locked(func() { h.workers[w.key] = w })
	h.working.Go(func() {
		defer stop(nil)
		err := h.live(ctx, w)
		if ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		h.post(func() { h.gone(w, err) })
	})
}

// live is the life of a worker, beside the loop. Its process has gone when it returns.
func (h *Home) live(ctx context.Context, w *worker) error {
	code, _, err := h.opt.Records.Get(ctx, codePrefix+w.q.f.Version)
	if err != nil {
		return err
	}
	host, err := h.opt.Hosts.Start(ctx, w.q.f, code.Value, w.key)
	if err != nil {
		return err
	}
	defer host.Close()
	h.post(func() { w.id, w.since, w.q.crowded, w.q.askPause = host.ID(), time.Now(), nil, 0 })
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-host.Done():
			return errors.New("its worker has ended")
		case work := <-w.work:
			begun := time.Now()
			news, err := host.Run(ctx, work)
			if err != nil {
				return err
			}
			took := time.Since(begun)
			h.post(func() {
				h.hear(w, news)
				h.settle(w, "its worker did not say how it came out")
				w.q.learn(len(work), took)
			})
		}
	}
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
	unsent := len(w.work) > 0
	for _, id := range w.handed {
		if v := h.attempt(w, id); v != nil && (unsent || v.Last().Started == 0) {
			h.change(v, (*tasks.Invocation).TakeBack)
		} else if v != nil {
			h.change(v, func(v *tasks.Invocation) { v.End(&w.q.f.Policy, tasks.Lost, why, h.now) })
		}
	}
	h.release(w.q)
	if w.handed, w.since = nil, time.Now(); w.leaving {
		w.q.notBefore = later(w.q.notBefore, givingPause)
		w.stop(nil)
	}
}

func (h *Home) release(q *queue) {
	if h.busy[q.limit]--; h.busy[q.limit] == 0 {
		delete(h.busy, q.limit)
	}
}

// passing are the failures to start a worker that are the cluster's, not the function's. Even a node that is large enough may yet join.
var passing = []yr.Code{
	yr.ResourceConfigError, yr.Communication, yr.InitConnection, yr.Finalized, yr.ScheduleCancelled, yr.InstanceEvicted, yr.RateLimited, yr.StoreFull,
}

func (h *Home) gone(w *worker, why error) {
	q := w.q
	q.workers = slices.DeleteFunc(q.workers, func(other *worker) bool { return other == w })
	h.locked(func() { delete(h.workers, w.key) })
	switch {
	case w.id != "":
		h.settle(w, why.Error())
		h.remove(workerPrefix + w.id)
	case w.leaving:
	case errors.Is(why, yr.ResourceNotEnough):
		q.crowded, q.notBefore = why, later(q.notBefore, crowdedPause)
		if h.fill(q) && time.Now().After(q.askAfter) {
			q.askPause = min(2*q.askPause+crowdedPause, maxAskPause)
			q.askAfter = time.Now().Add(q.askPause)
			h.makeRoom(q)
		}
	case slices.Contains(passing, yr.CodeOf(why)), slices.ContainsFunc(q.workers, func(other *worker) bool { return other.id != "" }):
		q.crowded, q.notBefore = why, later(q.notBefore, time.Second)
	case h.fill(q):
		for _, v := range h.first(q, atOnce) {
			h.change(v, func(v *tasks.Invocation) {
				v.Hand(&q.f.Policy, "", h.now)
				v.End(&q.f.Policy, tasks.Failed, "no worker could be started: "+why.Error(), h.now)
			})
		}
	}
}

func later(t time.Time, d time.Duration) time.Time { return time.Now().Add(max(d, time.Until(t))) }

// makeRoom ends the idle workers of other queues in a full cluster. If there is none, a queue that has more than
// the needy one gives up a worker after its attempt.
func (h *Home) makeRoom(needy *queue) {
	var giver *worker
	freed := false
	for _, w := range h.workers {
		switch {
		case w.q == needy || w.id == "" || w.leaving:
		case w.idle():
			w.retire()
			freed = true
		case giver == nil || len(w.q.workers) > len(giver.q.workers):
			giver = w
		}
	}
	if !freed && giver != nil && needy != nil && (len(needy.workers) == 0 || len(giver.q.workers) > len(needy.workers)+1) {
		giver.retire()
		giver.q.notBefore = later(giver.q.notBefore, givingPause)
	}
}

// watchWorkers stops attempts that are late, and ends workers that are not needed or do not obey.
func (h *Home) watchWorkers() {
	for _, w := range h.workers {
		if idle := time.Since(w.since); w.idle() && (idle > keepLastIdle || idle > keepIdle && w != w.q.workers[0]) {
			w.retire()
		}
		p := &w.q.f.Policy
		for _, id := range w.handed {
			switch v := h.attempt(w, id); {
			case v == nil:
			case v.MustStop(p, h.now) != "":
				h.change(v, timePasses)
			case v.MustDie(p, h.now):
				w.leaving = true
				w.stop(fmt.Errorf("it was killed %g s after it was told to stop", p.Grace))
			}
		}
	}
}
