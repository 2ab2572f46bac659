package controller

// What a running invocation tells its callers: the items of its stream, and replies to events. Both are JSON, and are
// stored among the invocation's extras, so they are deleted with it.

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	"yr/pkg/durable"
	"yr/workloads/tasks"
)

const (
	maxItem     = 256 << 10 // bytes of an item or a reply
	maxSource   = 64        // bytes of Item.Source
	itemsInPage = 256
)

// Item is a worker's addition to a stream, or a reply.
type Item struct {
	// Order is the attempt, its wakes and a counter. It grows with every item, and so reveals a resent report.
	Order   []int        `json:"order"`
	Source  string       `json:"source"` // identifies the emitting step in all its tries; empty outside of steps
	Value   []byte       `json:"value"`
	Retry   bool         `json:"retry"` // Source begins a try, which withdraws its earlier items
	ReplyTo *tasks.Event `json:"reply_to"`
}

// StreamEntry is an item of a stream, or the notice that the earlier items of a source are withdrawn.
type StreamEntry struct {
	Position int    `json:"position"` // from 1, without gaps
	Source   string `json:"source"`
	Value    []byte `json:"value"`
	Retry    bool   `json:"retry"`
}

// StreamPage is a part of a stream.
type StreamPage struct {
	Entries []StreamEntry `json:"entries"`
	State   tasks.State   `json:"state"` // set if the invocation has ended, and no entry follows
}

// Reply is the response to a wait for a reply.
type Reply struct {
	Value []byte      `json:"value"` // empty if there is no reply
	State tasks.State `json:"state"` // set if the invocation has ended
}

// streamHead is the stored state of a stream.
type streamHead struct {
	Length int   `json:"length"`
	Order  []int `json:"order"` // of the last item that was applied
}

func streamHeadKey(id tasks.ID) string { return extrasOf(id) + "stream-head" }
func streamOf(id tasks.ID) string      { return extrasOf(id) + "stream/" }

// sourceKey exists while a step has items that are not withdrawn. A restart deletes it with the steps' results.
func sourceKey(id tasks.ID, source string) string { return resultsOf(id) + digest("source", source) }

func replyKey(id tasks.ID, e tasks.Event) string {
	return extrasOf(id) + "reply/" + digest(e.Name) + "/" + sortable(int64(e.Number))
}

func (item *Item) check() error {
	if item == nil {
		return nil
	}
	if len(item.Source) > maxSource || encode(item.Source) == nil || !item.Retry && !json.Valid(item.Value) {
		return tasks.Invalid("an item or a reply must be JSON, with a source of at most %d bytes", maxSource)
	}
	return tasks.CheckRange("the size of an item or a reply", len(item.Value), 0, maxItem)
}

// putItem stores an item in the current transaction. The caller has called withExtras.
func (c *Controller) putItem(v *tasks.Invocation, item *Item) {
	if item.ReplyTo == nil {
		c.store.appendItem(v.ID, item)
	} else if key := replyKey(v.ID, *item.ReplyTo); !c.store.exists(key) { // a caller may have seen the first reply
		c.store.put(key, item.Value)
	}
	c.store.afterCommit(func() { c.waiters.notify(v) })
}

func (s *store) appendItem(id tasks.ID, item *Item) {
	source := sourceKey(id, item.Source)
	if item.Retry && !s.exists(source) {
		return
	}
	var head streamHead
	s.get(streamHeadKey(id), &head)
	if slices.Compare(item.Order, head.Order) <= 0 {
		return
	}
	if item.Retry {
		s.remove(source)
	} else if item.Source != "" {
		s.put(source, nil)
	}
	entry := StreamEntry{Position: head.Length + 1, Source: item.Source, Value: item.Value, Retry: item.Retry}
	s.put(streamOf(id)+sortable(int64(entry.Position)), encode(entry))
	s.put(streamHeadKey(id), encode(streamHead{Length: entry.Position, Order: item.Order}))
}

// Stream returns the entries after a position. If there are none, it waits for an entry, the end, or the timeout.
func (c *Controller) Stream(ctx context.Context, id tasks.ID, after int, timeout time.Duration) (StreamPage, error) {
	var page StreamPage
	err := c.watch(ctx, id, timeout, func(v *tasks.Invocation) (bool, error) {
		prefix := streamOf(id)
		stored, err := c.opt.Records.Range(ctx, prefix+sortable(int64(after)+1), durable.PrefixEnd(prefix), itemsInPage)
		page.Entries = make([]StreamEntry, len(stored.Records))
		for i, r := range stored.Records {
			err = cmp.Or(err, decode(r, &page.Entries[i]))
		}
		if v.Ended != 0 && !stored.More {
			page.State = v.State
		}
		return len(page.Entries) > 0, err
	})
	return page, err
}

// Reply waits for the reply to the event that was sent with a name and a key. It follows a forwarded event.
func (c *Controller) Reply(ctx context.Context, id tasks.ID, name, key string, timeout time.Duration) (Reply, error) {
	deadline := time.Now().Add(timeout)
	for holder := id; ; {
		reply, replyErr := c.replyOf(ctx, holder, name, key, time.Until(deadline))
		if replyErr == nil && (len(reply.Value) > 0 || reply.State == "") {
			return reply, nil
		}
		next, err := call(ctx, c, func() (tasks.ID, error) {
			c.forwardEvents(holder)
			next := holder
			c.store.get(forwardedKey(id, name, key), &next)
			return next, nil
		})
		if err != nil || next == holder {
			return reply, cmp.Or(err, replyErr)
		}
		holder = next
	}
}

func (c *Controller) replyOf(ctx context.Context, id tasks.ID, name, key string, timeout time.Duration) (Reply, error) {
	var reply Reply
	err := c.watch(ctx, id, timeout, func(v *tasks.Invocation) (bool, error) {
		e := tasks.Event{Name: name}
		if sent, err := read(ctx, c.opt.Records, eventNumberKey(id, name, key), &e.Number); !sent {
			return false, cmp.Or(err, tasks.Invalid("no event %.80q was sent with the key %.80q; send it first", name, key))
		}
		r, found, err := c.opt.Records.Get(ctx, replyKey(id, e))
		reply.Value = r.Value
		if v.Ended != 0 {
			reply.State = v.State
		}
		return found, err
	})
	return reply, err
}

// watch calls look after each item of an invocation, until look returns true, the invocation has ended, or the timeout
// passes. The invocation is read before look runs, so look sees all items of an invocation that has ended.
func (c *Controller) watch(ctx context.Context, id tasks.ID, timeout time.Duration, look func(*tasks.Invocation) (bool, error)) error {
	expired := time.After(timeout)
	once := func() (done bool, err error) {
		w := &waiter{satisfied: func(*tasks.Invocation) bool { return true }, missing: map[tasks.ID]bool{}, done: make(chan struct{})}
		defer c.waiters.add(w, []tasks.ID{id})()
		v, err := c.Reader.Get(ctx, id)
		if err != nil {
			return true, err
		}
		if found, err := look(v); found || err != nil || v.Ended != 0 {
			return true, err
		}
		select {
		case <-w.done:
			return false, nil
		case <-expired:
		case <-ctx.Done():
		case <-c.ctx.Done():
		}
		return true, nil
	}
	for {
		if done, err := once(); done {
			return err
		}
	}
}
