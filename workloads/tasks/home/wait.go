package home

import (
	"context"
	"slices"
	"sync"
	"time"

	"yr/workloads/tasks"
)

// waiters are the requests that wait for invocations. mu protects them too.
type waiters struct {
	mu sync.Mutex
	of map[tasks.ID][]*waiter
}

type waiter struct {
	enough  func(*tasks.Invocation) bool
	missing map[tasks.ID]bool
	found   []*tasks.Invocation
	bytes   int
	done    chan struct{} // closed when nothing is missing
}

func (ws *waiters) tell(v *tasks.Invocation) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	for _, w := range ws.of[v.ID] {
		w.offer(v)
	}
}

func (w *waiter) offer(v *tasks.Invocation) {
	if !w.missing[v.ID] || !w.enough(v) {
		return
	}
	delete(w.missing, v.ID)
	w.found, w.bytes = append(w.found, v), w.bytes+len(v.Last().Output)
	if len(w.missing) == 0 || w.bytes > tasks.MaxOutput {
		w.missing = nil
		close(w.done)
	}
}

// add returns what removes the waiter again.
func (ws *waiters) add(w *waiter, ids []tasks.ID) func() {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	for _, id := range ids {
		w.missing[id], ws.of[id] = true, append(ws.of[id], w)
	}
	return func() {
		ws.mu.Lock()
		defer ws.mu.Unlock()
		for _, id := range ids {
			if ws.of[id] = slices.DeleteFunc(ws.of[id], func(other *waiter) bool { return other == w }); len(ws.of[id]) == 0 {
				delete(ws.of, id)
			}
		}
	}
}

// Wait returns those invocations that are far enough: when all are, when the answer is large, or when the time is over.
// enough is asked again when one has an output or ends. Those of other homes are read, but not waited for.
func (h *Home) Wait(ctx context.Context, ids []tasks.ID, most time.Duration, enough func(*tasks.Invocation) bool) ([]*tasks.Invocation, error) {
	ids = slices.Compact(slices.Sorted(slices.Values(ids)))
	w := &waiter{enough: enough, missing: make(map[tasks.ID]bool, len(ids)), done: make(chan struct{})}
	leave := h.waiters.add(w, ids)
	err := h.offerStored(ctx, w, ids)
	if err == nil && h.share != Whole {
		h.skipForeign(w, ids)
	}
	if err == nil {
		select {
		case <-w.done:
		case <-time.After(most):
		case <-ctx.Done():
		case <-h.life.Done():
		}
	}
	leave()
	return w.found, err
}

func (h *Home) skipForeign(w *waiter, ids []tasks.ID) {
	others := slices.DeleteFunc(slices.Clone(ids), func(id tasks.ID) bool { return h.queue(id.Queue()) != nil })
	h.waiters.mu.Lock()
	defer h.waiters.mu.Unlock()
	for _, id := range others {
		delete(w.missing, id)
	}
	if w.missing != nil && len(w.missing) == 0 {
		w.missing = nil
		close(w.done)
	}
}

// offerStored reads invocations by sorted IDs. Those that were started together are neighbours, and cost one read.
func (h *Home) offerStored(ctx context.Context, w *waiter, ids []tasks.ID) error {
	for limit := len(ids); len(ids) > 0; {
		page, err := h.opt.Records.Range(ctx, taskKey(ids[0]), taskKey(ids[len(ids)-1])+"\x00", limit)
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
			h.waiters.mu.Lock()
			w.offer(v)
			full := w.missing == nil
			h.waiters.mu.Unlock()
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
