package home

import (
	"context"
	"slices"

	"yr/pkg/durable"
	"yr/workloads/tasks"
)

// Lists. Running invocations are in memory, and ready ones in their queues; all others have a key under their state.

// stateKey is empty for one that has none.
func stateKey(v *tasks.Invocation) string {
	if v.ID == "" || v.State == tasks.Running || v.Ready() && v.Moved == 0 {
		return ""
	}
	return statesOf(v.State) + string(v.ID)
}

func statesOf(s tasks.State) string { return statePrefix + string(s) + "/" }

// indexPage gives those keys to the invocations that an earlier version has left, and returns where the next page begins.
func (h *Home) indexPage(q *queue, from string) string {
	if q == nil || q.tally.Indexed {
		return ""
	}
	page := h.page(taskPrefix+q.f.Queue.Prefix(), from, atOnce)
	for _, r := range page.Records {
		var v *tasks.Invocation
		if from = r.Key + "\x00"; h.check(decode(r, &v)) && stateKey(v) != "" {
			h.put(stateKey(v), nil)
		}
	}
	if page.More {
		return from
	}
	q.tally.Indexed, h.batch.tallies[q] = true, true
	return ""
}

// Search chooses invocations.
type Search struct {
	Of    func(*tasks.Function) bool
	State tasks.State // empty: any
	Match func(*tasks.Invocation) bool
	From  tasks.ID // where to begin; empty: with the newest
	Limit int
}

// maxScanned bounds the invocations that one List looks at.
const maxScanned = 100_000

// cursor is a place among keys that end with IDs, the newest first. A record without a value is not the invocation itself.
type cursor struct {
	from, to string
	page     durable.Page
}

func (c *cursor) rank() string { return idIn(c.page.Records[0].Key).Rank() }

// List finds invocations, the newest first. next is the first of the next page, nil behind the last;
// a page is short if few match.
func (h *Home) List(ctx context.Context, s Search) (found []tasks.View, next *tasks.Invocation, err error) {
	cursors, err := ask(ctx, h, func() ([]*cursor, error) { return h.cursors(s), nil })
	if err != nil {
		return nil, nil, err
	}
	var last tasks.ID
	for scanned := 0; ; scanned++ {
		cursors = slices.DeleteFunc(cursors, func(c *cursor) bool { return len(c.page.Records) == 0 && !c.page.More })
		r, err := h.newest(ctx, cursors, s.Limit+scanned)
		if err != nil || r.Key == "" {
			return found, nil, err
		}
		var v *tasks.Invocation
		if len(r.Value) > 0 {
			err = decode(r, &v)
		} else {
			_, err = read(ctx, h.opt.Records, taskKey(idIn(r.Key)), &v)
		}
		if err != nil {
			return nil, nil, err
		}
		if v == nil || v.ID == last {
			continue
		}
		last = v.ID
		if match := (s.State == "" || s.State == v.State) && s.Match(v); scanned >= maxScanned || match && len(found) == s.Limit {
			return found, v, nil
		} else if match {
			found = append(found, h.View(v))
		}
	}
}

// newest takes the next record of all cursors; an empty one behind the last.
func (h *Home) newest(ctx context.Context, cursors []*cursor, ahead int) (r durable.Record, err error) {
	var newest *cursor
	for _, c := range cursors {
		if len(c.page.Records) == 0 {
			if c.page, err = h.opt.Records.Range(ctx, c.from, c.to, ahead/len(cursors)+1); err != nil {
				return r, err
			}
		}
		if len(c.page.Records) > 0 && (newest == nil || c.rank() < newest.rank()) {
			newest = c
		}
	}
	if newest != nil {
		r = newest.page.Records[0]
		newest.from, newest.page.Records = r.Key+"\x00", newest.page.Records[1:]
	}
	return r, nil
}

func (h *Home) cursors(s Search) (all []*cursor) {
	from := ""
	if s.From.Valid() {
		from = s.From.Rank()
	}
	if s.State == tasks.Running {
		for id := range h.running {
			if id.Rank() >= from && s.Of(h.queues[id.Queue()].f) {
				all = append(all, &cursor{page: durable.Page{Records: []durable.Record{{Key: string(id)}}}})
			}
		}
		return all
	}
	add := func(prefix, to string) {
		if prefix+from < to {
			all = append(all, &cursor{from: prefix + from, to: to, page: durable.Page{More: true}})
		}
	}
	for number, q := range h.queues {
		whole, ofState := taskPrefix+number.Prefix(), statesOf(s.State)+number.Prefix()
		switch {
		case !s.Of(q.f):
		case s.State == "" || !q.tally.Indexed:
			add(whole, durable.PrefixEnd(whole))
		case s.State == tasks.Waiting && h.fill(q): // queues are in another order, but few have ended since their oldest
			add(whole, whole+h.oldest(q).Rank()+"\x00")
			fallthrough
		default:
			add(ofState, durable.PrefixEnd(ofState))
		}
	}
	return all
}
