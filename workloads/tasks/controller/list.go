package controller

import (
	"container/heap"
	"context"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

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

// maxLoaded is how many invocations of a page are read at once. Such reads share their round trips.
const maxLoaded = 64

// List returns a page of matching invocations, newest first. The page may be short if matches are rare. next is the first invocation of the
// next page, or nil on the last page.
func (c *Controller) List(ctx context.Context, s Search) (found []tasks.View, next *tasks.Invocation, err error) {
	m, err := call(ctx, c, func() (*merge, error) {
		m := merges.Get().(*merge)
		m.cursors, m.opened = c.appendCursors(m.cursors[:0], s), nil
		return m, nil
	})
	if err != nil {
		return nil, nil, err
	}
	heap.Init(&m.cursors)
	defer func() {
		c.learnGaps(m.opened)
		merges.Put(m)
	}()
	var last tasks.ID
	var loaded []*tasks.Invocation
	for scanned := 0; ; scanned++ {
		if len(loaded) == 0 {
			loaded, err = m.load(ctx, c.opt.Records, min(s.Limit+1-len(found), maxLoaded), s.Limit+2+scanned)
		}
		if err != nil || len(loaded) == 0 {
			return found, nil, err
		}
		v := loaded[0]
		loaded = loaded[1:]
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

// merge reads several ranges in the order of a list.
type merge struct {
	cursors minHeap[cursor]
	opened  []cursor // copies of the cursors that have read, which share their readings
}

// merges saves a page the allocation of a cursor for every range.
var merges = sync.Pool{New: func() any { return new(merge) }}

// load returns the next invocations, up to count. One that has just been deleted is nil.
func (m *merge) load(ctx context.Context, records durable.Store, count, ahead int) ([]*tasks.Invocation, error) {
	loaded := make([]*tasks.Invocation, count)
	unread := map[tasks.Queue][]unreadInvocation{}
	for i := range loaded {
		r, err := m.next(ctx, records, ahead)
		if len(r.Value) > 0 {
			err = decode(r, &loaded[i])
		}
		if err != nil {
			return nil, err
		}
		if r.Key == "" {
			loaded = loaded[:i]
			break
		}
		if isIndexEntry := len(r.Value) == 0; isIndexEntry {
			id := idIn(r.Key)
			unread[id.Queue()] = append(unread[id.Queue()], unreadInvocation{taskKey(id), &loaded[i]})
		}
	}
	var reads errgroup.Group
	for _, ofQueue := range unread {
		reads.Go(func() error {
			rest, err := readNeighbors(ctx, records, ofQueue)
			for _, u := range rest {
				reads.Go(func() error {
					_, err := read(ctx, records, u.key, u.into)
					return err
				})
			}
			return err
		})
	}
	return loaded, reads.Wait()
}

// unreadInvocation is an invocation that an index entry has named.
type unreadInvocation struct {
	key  string
	into **tasks.Invocation
}

// readNeighbors reads invocations of one queue, whose keys ascend, as one range. It passes over at most as many others
// as it is given, and returns the invocations that the range has not reached.
func readNeighbors(ctx context.Context, records durable.Store, unread []unreadInvocation) ([]unreadInvocation, error) {
	if len(unread) == 1 {
		return unread, nil
	}
	page, err := records.Range(ctx, unread[0].key, unread[len(unread)-1].key+"\x00", 2*len(unread))
	if err != nil {
		return nil, err
	}
	for _, r := range page.Records {
		for ; len(unread) > 0 && unread[0].key <= r.Key; unread = unread[1:] {
			if unread[0].key != r.Key {
				continue // it has been deleted
			}
			if err := decode(r, unread[0].into); err != nil {
				return nil, err
			}
		}
	}
	return unread, nil
}

// next pops the newest record, and reads only the ranges that may have it. At the end, the record is empty.
func (m *merge) next(ctx context.Context, records durable.Store, ahead int) (durable.Record, error) {
	for len(m.cursors) > 0 && m.cursors[0].rank != endOfKeys {
		cur := &m.cursors[0]
		isNew := cur.reading == nil
		if !isNew && len(cur.records) > 0 {
			r := cur.pop()
			heap.Fix(&m.cursors, 0)
			return r, nil
		}
		if err := cur.read(ctx, records, ahead/len(m.cursors)+2, ahead); err != nil {
			return durable.Record{}, err
		}
		if isNew {
			m.opened = append(m.opened, *cur)
		}
		heap.Fix(&m.cursors, 0)
	}
	return durable.Record{}, nil
}

// learnGaps tells the index where a page has begun and ended in the ranges that have not been written meanwhile.
func (c *Controller) learnGaps(opened []cursor) {
	learn := func() {
		for _, cur := range opened {
			if cur.source.writes == cur.writes {
				c.index.learn(cur.source, cur.first)
				c.index.learn(cur.source, cur.last)
			}
		}
	}
	select {
	case c.inbox <- learn:
	default: // the event loop is busy, and a later list can learn the same
	}
}

func (c *Controller) appendCursors(all []cursor, s Search) []cursor {
	from := ""
	if s.From.Valid() {
		from = s.From.SortKey()
	}
	if s.State == tasks.Running {
		return append(all, c.runningCursor(s, from))
	}
	if s.State == tasks.Waiting {
		c.store.commit() // the queues' heads and the index must agree
	}
	add := func(r *keyRange) {
		cur := cursor{rank: r.next(from), source: r, writes: r.writes}
		if q := r.queue; strings.HasPrefix(r.prefix, readyPrefix) {
			if !q.fill() {
				delete(c.index.ranges[r.state], r.prefix)
				return
			}
			cur.firstReady, cur.rank = q.head[0].key, max(cur.rank, sortKeyAt(q.stats.Sequence))
		}
		if cur.rank != endOfKeys {
			all = append(all, cur)
		}
	}
	for _, r := range c.index.ranges[s.State] {
		if s.Of(r.queue.function) {
			add(r)
		}
	}
	for number, q := range c.index.unsurveyed {
		switch {
		case !s.Of(q.function):
		case !q.stats.Indexed:
			add(&keyRange{prefix: prefixOf(number, anyState)})
		case s.State == tasks.Waiting && q.fill():
			for _, key := range q.firstOfEachPriority() {
				add(&keyRange{queue: q, prefix: key[:priorityPrefixLen]})
			}
			fallthrough
		default:
			add(&keyRange{prefix: prefixOf(number, s.State)})
		}
	}
	return all
}

func (c *Controller) runningCursor(s Search, from string) cursor {
	cur := cursor{reading: new(reading)}
	for id := range c.running {
		if id.SortKey() >= from && s.Of(c.Catalog.queues[id.Queue()].function) {
			cur.records = append(cur.records, durable.Record{Key: string(id)})
		}
	}
	slices.SortFunc(cur.records, func(a, b durable.Record) int { return strings.Compare(sortKeyIn(a), sortKeyIn(b)) })
	cur.advance(from)
	return cur
}
