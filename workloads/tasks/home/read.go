package home

import (
	"context"
	"slices"
	"strconv"

	"yr/pkg/durable"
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

// View shows an invocation to people.
func (h *Home) View(v *tasks.Invocation) tasks.View {
	f, obstacle := new(tasks.Function), "its project is gone"
	if q := h.queue(v.ID.Queue()); q != nil {
		f, obstacle = q.f, q.obstacle.Load().(string)
	}
	view := tasks.ViewOf(f, v, obstacle)
	view.Home = h.opt.Node
	return view
}

// Step returns what a step has returned in an earlier attempt; nothing if it has not.
func (h *Home) Step(ctx context.Context, id tasks.ID, name string) ([]byte, error) {
	r, _, err := h.opt.Records.Get(ctx, stepKey(id, name))
	return r.Value, err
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

// Search chooses invocations.
type Search struct {
	Of    func(*tasks.Function) bool
	Match func(*tasks.Invocation) bool
	From  tasks.ID // where to begin; empty: with the newest
	Limit int
}

// maxScanned bounds the invocations that one List looks at.
const maxScanned = 100_000

// cursor is a place in the invocations of one queue.
type cursor struct {
	from, to string
	page     durable.Page
}

// List finds invocations, the newest first. next is the first of the next page, nil behind the last;
// a page is short if few match.
func (h *Home) List(ctx context.Context, s Search) (found []tasks.View, next *tasks.Invocation, err error) {
	cursors := h.cursors(s)
	for scanned := 0; ; scanned++ {
		var newest *cursor
		for _, c := range cursors {
			if len(c.page.Records) == 0 && c.page.More {
				if c.page, err = h.opt.Records.Range(ctx, c.from, c.to, (s.Limit+scanned)/len(cursors)+1); err != nil {
					return nil, nil, err
				}
			}
			if len(c.page.Records) > 0 && (newest == nil || c.rank() < newest.rank()) {
				newest = c
			}
		}
		if newest == nil {
			return found, nil, nil
		}
		var v *tasks.Invocation
		r := newest.page.Records[0]
		newest.from, newest.page.Records = r.Key+"\x00", newest.page.Records[1:]
		if err := decode(r, &v); err != nil {
			return nil, nil, err
		}
		if match := s.Match(v); scanned == maxScanned || match && len(found) == s.Limit {
			return found, v, nil
		} else if match {
			found = append(found, h.View(v))
		}
		cursors = slices.DeleteFunc(cursors, func(c *cursor) bool { return len(c.page.Records) == 0 && !c.page.More })
	}
}

func (c *cursor) rank() string { return idIn(c.page.Records[0].Key).Rank() }

func (h *Home) cursors(s Search) (all []*cursor) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	for number, q := range h.queues {
		if prefix := taskPrefix + number.Prefix(); s.Of(q.f) {
			c := &cursor{from: prefix, to: durable.PrefixEnd(prefix), page: durable.Page{More: true}}
			if s.From.Valid() {
				c.from += s.From.Rank()
			}
			all = append(all, c)
		}
	}
	return all
}
