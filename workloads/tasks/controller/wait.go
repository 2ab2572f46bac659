package controller

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"yr/pkg/durable"
	"yr/workloads/tasks"
)

// waiters tracks the requests that wait for invocations. mu also protects the fields of each waiter.
type waiters struct {
	mu   sync.Mutex
	byID map[tasks.ID][]*waiter
}

type waiter struct {
	satisfied func(*tasks.Invocation) bool
	missing   map[tasks.ID]bool
	found     []*tasks.Invocation
	bytes     int
	done      chan struct{} // closed when nothing is missing
}

func (ws *waiters) notify(v *tasks.Invocation) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	for _, w := range ws.byID[v.ID] {
		w.offer(v)
	}
}

func (w *waiter) offer(v *tasks.Invocation) {
	if !w.missing[v.ID] || !w.satisfied(v) {
		return
	}
	delete(w.missing, v.ID)
	w.found, w.bytes = append(w.found, v), w.bytes+len(v.Last().Output)
	if len(w.missing) == 0 || w.bytes > tasks.MaxOutput {
		w.missing = nil
		close(w.done)
	}
}

// add registers a waiter, and returns a function that removes it.
func (ws *waiters) add(w *waiter, ids []tasks.ID) func() {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	for _, id := range ids {
		w.missing[id], ws.byID[id] = true, append(ws.byID[id], w)
	}
	return func() {
		ws.mu.Lock()
		defer ws.mu.Unlock()
		for _, id := range ids {
			ws.byID[id] = slices.DeleteFunc(ws.byID[id], func(other *waiter) bool { return other == w })
			if len(ws.byID[id]) == 0 {
				delete(ws.byID, id)
			}
		}
	}
}

// Wait returns the invocations for which satisfied is true. It blocks until that holds for all, the response grows large, or the timeout
// passes. satisfied is rechecked whenever an invocation produces output or ends. Invocations of other shards are checked only once.
func (c *Controller) Wait(ctx context.Context, ids []tasks.ID, timeout time.Duration, satisfied func(*tasks.Invocation) bool) ([]*tasks.Invocation, error) {
	ids = slices.Compact(slices.Sorted(slices.Values(ids)))
	w := &waiter{satisfied: satisfied, missing: make(map[tasks.ID]bool, len(ids)), done: make(chan struct{})}
	remove := c.waiters.add(w, ids)
	err := c.waiters.offerStored(ctx, c.opt.Records, w, ids)
	if err == nil && c.shard != Unsharded {
		c.waiters.skipRemote(c.Catalog, w, ids)
	}
	if err == nil {
		select {
		case <-w.done:
		case <-time.After(timeout):
		case <-ctx.Done():
		case <-c.ctx.Done():
		}
	}
	remove()
	return w.found, err
}

// skipRemote stops a waiter from waiting for invocations that are not in the shard.
func (ws *waiters) skipRemote(cat *Catalog, w *waiter, ids []tasks.ID) {
	others := slices.DeleteFunc(slices.Clone(ids), func(id tasks.ID) bool { return cat.queue(id.Queue()) != nil })
	ws.mu.Lock()
	defer ws.mu.Unlock()
	for _, id := range others {
		delete(w.missing, id)
	}
	if w.missing != nil && len(w.missing) == 0 {
		w.missing = nil
		close(w.done)
	}
}

// offerStored offers the stored invocations to a waiter. ids must be sorted. Invocations that were started together are adjacent, and cost
// one read.
func (ws *waiters) offerStored(ctx context.Context, records durable.Store, w *waiter, ids []tasks.ID) error {
	if len(ids) == 1 { // a range costs an iterator and a snapshot
		var v *tasks.Invocation
		found, err := read(ctx, records, taskKey(ids[0]), &v)
		if !found {
			return cmp.Or(err, tasks.About(ids[0], tasks.ErrNoInvocation))
		}
		ws.mu.Lock()
		defer ws.mu.Unlock()
		w.offer(v)
		return nil
	}
	for limit := len(ids); len(ids) > 0; {
		page, err := records.Range(ctx, taskKey(ids[0]), taskKey(ids[len(ids)-1])+"\x00", limit)
		if err != nil {
			return err
		}
		hits := 0
		for _, r := range page.Records {
			if hits == len(ids) || idIn(r.Key) != ids[hits] {
				continue
			}
			hits++
			var v *tasks.Invocation
			if err := decode(r, &v); err != nil {
				return err
			}
			ws.mu.Lock()
			w.offer(v)
			full := w.missing == nil
			ws.mu.Unlock()
			if full {
				return nil
			}
		}
		if hits == 0 {
			return tasks.About(ids[0], tasks.ErrNoInvocation)
		}
		ids, limit = ids[hits:], 8*hits
	}
	return nil
}
