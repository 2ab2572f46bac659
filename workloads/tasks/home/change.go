package home

import (
	"context"

	"yr/workloads/tasks"
)

// Every change of an invocation goes through save, which keeps queues, timers, groups, lists and tallies true in the same transaction.

// load returns nil if this home has no such invocation.
func (h *Home) load(id tasks.ID) *tasks.Invocation {
	v := h.running[id]
	if v == nil && id.Valid() && h.queues[id.Queue()] != nil && !h.get(taskKey(id), &v) {
		return nil
	}
	return v
}

func (h *Home) change(old *tasks.Invocation, event func(*tasks.Invocation)) *tasks.Invocation {
	h.reserve()
	v := old.Clone()
	event(v)
	h.save(old, v)
	return v
}

func (h *Home) cancel(v *tasks.Invocation) { v.Cancel(h.now) }

func timePasses(*tasks.Invocation) {}

// unborn is what a new invocation was before: nothing that is open.
var unborn = &tasks.Invocation{Ended: 1}

// hot: three times for each invocation. v is not changed afterwards.
func (h *Home) save(old, v *tasks.Invocation) {
	q := h.queues[v.Queue()]
	from := q
	if old != unborn && old.Moved != v.Moved {
		from = h.queues[old.Queue()]
		h.replace(movedKey(old), movedKey(v))
		from.tally.Open -= open(old)
		q.tally.Open += open(old)
		h.batch.tallies[from], h.batch.tallies[q] = true, true
	}
	deleting := h.projects[q.f.Project].Deleted != 0
	if deleting && v.Ended == 0 {
		v.Cancel(h.now)
		v.Abandon()
		v.CanUndo = false
	}
	if v.Advance(&q.f.Policy, h.now); v.Group != "" {
		h.regroup(q, old, v)
	}
	encoded, err := v.Pack([]byte{format})
	h.check(err)
	h.put(taskKey(v.ID), encoded)
	if old.Ready() {
		h.dequeue(from, old)
	}
	if v.Ready() {
		h.enqueue(q, v, encoded)
	}
	h.replace(stateKey(old), stateKey(v))
	if old.Due() != 0 {
		h.remove(dueKey(old))
	}
	if v.Due() != 0 {
		key := dueKey(v)
		h.put(key, nil)
		h.nextDue = min(h.nextDue, key)
	}
	if v.State == tasks.Running {
		h.running[v.ID] = v
	} else {
		delete(h.running, v.ID)
	}
	if more := open(v) - open(old); more != 0 {
		q.tally.Open += more
		h.batch.tallies[q] = true
	}
	if deleting && q.tally.Open == 0 {
		h.tidySoon()
	}
	h.measure(q, old, v)
	if v.Caller.Sampled {
		h.recordSpans(q.f, old, v)
	}
	if v.Ended != 0 || v.Outputs != old.Outputs {
		h.then(func() { h.waiters.tell(v) })
	}
}

// replace keeps a key without a value; an empty one is none.
func (h *Home) replace(old, key string) {
	if old != key && old != "" {
		h.remove(old)
	}
	if old != key && key != "" {
		h.put(key, nil)
	}
}

func open(v *tasks.Invocation) int {
	if v.Ended == 0 {
		return 1
	}
	return 0
}

// Change applies an event of workloads/tasks to an invocation, unless it returns an error.
func (h *Home) Change(ctx context.Context, id tasks.ID, event func(*tasks.Invocation, tasks.Time) error) (*tasks.Invocation, error) {
	return ask(ctx, h, func() (*tasks.Invocation, error) {
		old := h.load(id)
		if old == nil {
			return nil, tasks.About(id, tasks.ErrNoInvocation)
		}
		v := old.Clone()
		if err := event(v, h.now); err != nil {
			return nil, tasks.About(id, err)
		}
		h.save(old, v)
		return v, nil
	})
}

// Cancel asks for the end of an invocation that has not ended, and of those that it has started.
// One that sleeps is woken to tidy up; if it is asked for again before that, it ends without.
func (h *Home) Cancel(ctx context.Context, id tasks.ID) (*tasks.Invocation, error) {
	return h.Change(ctx, id, func(v *tasks.Invocation, now tasks.Time) error {
		if v.Ended != 0 {
			return tasks.ErrEnded
		}
		if v.Cancelled != 0 {
			v.Abandon()
		}
		v.Cancel(now)
		return nil
	})
}

// Retry begins again an invocation that has ended badly; its steps stay done, up to the one that from names.
// Where callers tell the end by counting attempts (CrashesFail), it returns a new invocation with the same input.
func (h *Home) Retry(ctx context.Context, id tasks.ID, from string) (*tasks.Invocation, error) {
	return ask(ctx, h, func() (*tasks.Invocation, error) {
		old := h.load(id)
		if old == nil {
			return nil, tasks.About(id, tasks.ErrNoInvocation)
		}
		q, v := h.queues[old.Queue()], old.Clone()
		if err := v.Retry(&q.f.Policy, h.now); err != nil {
			return nil, tasks.About(id, err)
		}
		if from != "" {
			if err := h.forgetSteps(v, from); err != nil {
				return nil, err
			}
		}
		if q.f.Policy.CrashesFail {
			return h.begin(q, tasks.Invocation{Input: v.Input, Priority: v.Priority, Caller: v.Caller}), nil
		}
		h.save(old, v)
		return v, nil
	})
}
