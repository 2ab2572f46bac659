package home

import (
	"context"
	"strconv"

	"yr/pkg/durable"
	"yr/pkg/yr"
	"yr/workloads/tasks"
)

// Reads go to the records, beside the loop.

// Get reads an invocation.
func (h *Home) Get(ctx context.Context, id tasks.ID) (v *tasks.Invocation, err error) {
	found := false
	if id.Valid() {
		found, err = read(ctx, h.opt.Records, taskKey(id), &v)
	}
	if err == nil && !found {
		err = tasks.About(id, tasks.ErrNoInvocation)
	}
	return v, err
}

// Node is the master that this home is on.
func (h *Home) Node() yr.Node { return h.opt.Node }

// Term tells it from the other homes that its share has had.
func (h *Home) Term() durable.Revision { return h.term }

// View shows an invocation to people.
func (h *Home) View(v *tasks.Invocation) tasks.View {
	f, obstacle := new(tasks.Function), "its project is gone"
	if q := h.queue(v.Queue()); q != nil {
		f, obstacle = q.f, q.obstacle.Load().(string)
	}
	view := tasks.ViewOf(f, v, obstacle, tasks.TimeOf(h.opt.Now()))
	view.Home = h.opt.Node
	return view
}

// Log returns a part of what an attempt has printed, from a byte on; nothing if there is no more yet.
func (h *Home) Log(ctx context.Context, id tasks.ID, attempt int, from int64) (text []byte, err error) {
	prefix := logOf(id, attempt)
	page, err := h.opt.Records.Range(ctx, prefix+sortable(from+1), durable.PrefixEnd(prefix), 0)
	for _, r := range page.Records {
		end, _ := strconv.ParseInt(r.Key[len(prefix):], 16, 64)
		text = append(text, r.Value[max(0, int64(len(r.Value))-(end-from)):]...)
		from = end
	}
	return text, err
}
