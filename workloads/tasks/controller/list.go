package controller

import (
	"context"
	"slices"

	"yr/pkg/durable"
	"yr/workloads/tasks"
)

// Listing invocations by state. Running invocations are found in memory, ready ones through their queues, and all others in the state
// index.

// stateKey returns an invocation's key in the state index, or "" if the invocation is not indexed.
func stateKey(v *tasks.Invocation) string {
	if v.ID == "" || v.State == tasks.Running || v.Ready() && v.Moved == 0 {
		return ""
	}
	return statesOf(v.State) + string(v.ID)
}

func statesOf(s tasks.State) string { return statePrefix + string(s) + "/" }

// indexPage adds one page of invocations from an older release to the state index. It returns the start of the next page, or "".
func (q *queue) indexPage(from string) string {
	if q.stats.Indexed {
		return ""
	}
	page := q.store.page(taskPrefix+q.function.Queue.Prefix(), from, pageSize)
	for _, r := range page.Records {
		var v *tasks.Invocation
		from = r.Key + "\x00"
		if q.store.check(decode(r, &v)) && stateKey(v) != "" {
			q.store.put(stateKey(v), nil)
		}
	}
	if page.More {
		return from
	}
	q.stats.Indexed, q.store.batch.dirtyStats[q] = true, true
	return ""
}

// Search selects the invocations that List returns.
type Search struct {
	Of    func(*tasks.Function) bool
	State tasks.State // empty matches any state
	Match func(*tasks.Invocation) bool
	From  tasks.ID // the first ID to consider; empty starts at the newest
	Limit int
}

// maxScanned limits the invocations that one call of List examines.
const maxScanned = 100_000

// cursor iterates over keys that end in invocation IDs, newest first. A record without a value is an index entry.
type cursor struct {
	from, to string
	page     durable.Page
}

func (cur *cursor) rank() string { return idIn(cur.page.Records[0].Key).SortKey() }

// List returns a page of matching invocations, newest first. The page may be short if matches are rare. next is the first invocation of the
// next page, or nil on the last page.
func (c *Controller) List(ctx context.Context, s Search) (found []tasks.View, next *tasks.Invocation, err error) {
	cursors, err := call(ctx, c, func() ([]*cursor, error) { return c.cursors(s), nil })
	if err != nil {
		return nil, nil, err
	}
	var last tasks.ID
	for scanned := 0; ; scanned++ {
		cursors = slices.DeleteFunc(cursors, func(cur *cursor) bool { return len(cur.page.Records) == 0 && !cur.page.More })
		r, err := c.Reader.newest(ctx, cursors, s.Limit+scanned)
		if err != nil || r.Key == "" {
			return found, nil, err
		}
		var v *tasks.Invocation
		if len(r.Value) > 0 {
			err = decode(r, &v)
		} else {
			_, err = read(ctx, c.opt.Records, taskKey(idIn(r.Key)), &v)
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
			found = append(found, c.View(v))
		}
	}
}

// newest pops the newest record among the cursors. It returns an empty record when all are exhausted.
func (rd Reader) newest(ctx context.Context, cursors []*cursor, ahead int) (r durable.Record, err error) {
	var newest *cursor
	for _, cur := range cursors {
		if len(cur.page.Records) == 0 {
			if cur.page, err = rd.records.Range(ctx, cur.from, cur.to, ahead/len(cursors)+1); err != nil {
				return r, err
			}
		}
		if len(cur.page.Records) > 0 && (newest == nil || cur.rank() < newest.rank()) {
			newest = cur
		}
	}
	if newest != nil {
		r = newest.page.Records[0]
		newest.from, newest.page.Records = r.Key+"\x00", newest.page.Records[1:]
	}
	return r, nil
}

func (c *Controller) cursors(s Search) (all []*cursor) {
	from := ""
	if s.From.Valid() {
		from = s.From.SortKey()
	}
	if s.State == tasks.Running {
		for id := range c.running {
			if id.SortKey() >= from && s.Of(c.Catalog.queues[id.Queue()].function) {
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
	for number, q := range c.Catalog.queues {
		invocations, ofState := taskPrefix+number.Prefix(), statesOf(s.State)+number.Prefix()
		switch {
		case !s.Of(q.function):
		case s.State == "" || !q.stats.Indexed:
			add(invocations, durable.PrefixEnd(invocations))
		case s.State == tasks.Waiting && q.fill(): // ready keys sort by priority, so scan the invocations back to the oldest ready one
			add(invocations, invocations+q.oldest().SortKey()+"\x00")
			fallthrough
		default:
			add(ofState, durable.PrefixEnd(ofState))
		}
	}
	return all
}
