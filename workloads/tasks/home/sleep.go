package home

import (
	"cmp"
	"context"
	"slices"

	"yr/pkg/durable"
	"yr/workloads/tasks"
)

// What wakes a sleeping attempt, besides its time: events, and the ends of other tasks.

// sleep takes an attempt from its worker. What it waits for may have come since the worker looked.
func (h *Home) sleep(v *tasks.Invocation, s *tasks.Sleep) {
	come := slices.ContainsFunc(s.Events, func(e tasks.Event) bool { return h.sent(v.ID, e.Name) > e.Number })
	missing := 0
	for _, ids := range s.Tasks {
		n := h.await(v.ID, ids)
		come, missing = come || n == 0, min(cmp.Or(missing, n), n)
	}
	h.change(h.load(v.ID), func(v *tasks.Invocation) {
		if v.Sleep(s, missing, h.now); come {
			v.Wake()
		}
	})
}

// await has a waiter told of the ends of invocations, and returns how many are to come.
func (h *Home) await(waiter tasks.ID, ids []tasks.ID) (missing int) {
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		if v := h.peek(id); v != nil && v.Ended == 0 {
			missing++
			h.reserve()
			h.tell(id, hasWaiters)
			h.put(waitersOf(id)+string(waiter), nil)
		}
	}
	return missing
}

// tellWaiters reaches some of those that wait for one that has ended; it stays due until none is left.
func (h *Home) tellWaiters(ended *tasks.Invocation) {
	more := h.tellSomeWaiters(ended.ID)
	h.change(ended, func(v *tasks.Invocation) { v.Awaited = more })
}

func (h *Home) tellSomeWaiters(id tasks.ID) (more bool) {
	page := h.page(waitersOf(id), "", atOnce)
	for _, r := range page.Records {
		h.tell(idIn(r.Key), oneEnded)
		h.reserve()
		h.remove(r.Key)
	}
	return page.More
}

// Message is an event on its way to an invocation.
type Message struct {
	Name    string `json:"name"`
	Value   []byte `json:"value"`   // a pickle or JSON
	Request string `json:"request"` // a random name, by which it is known when it is sent again
}

// Send stores an event for an invocation that has not ended. Each wait for its name takes the next one.
func (h *Home) Send(ctx context.Context, id tasks.ID, m Message) (*tasks.Invocation, error) {
	if err := cmp.Or(tasks.CheckName("event", m.Name, tasks.MaxName), tasks.CheckRange("the size of an event", len(m.Value), 0, tasks.MaxInput)); err != nil {
		return nil, err
	}
	return ask(ctx, h, func() (*tasks.Invocation, error) {
		v, memo := h.load(id), keyPrefix+digest(string(id), m.Request)
		switch {
		case v == nil:
			return nil, tasks.About(id, tasks.ErrNoInvocation)
		case m.Request != "" && h.get(memo, new(bool)):
			return v, nil
		case v.Ended != 0:
			return nil, tasks.About(id, tasks.ErrEnded)
		}
		v = h.change(v, func(v *tasks.Invocation) {
			if v.Extras = true; slices.Contains(v.Events, m.Name) {
				v.Wake()
			}
		})
		n := h.sent(id, m.Name)
		h.put(eventKey(id, tasks.Event{Name: m.Name, Number: n}), m.Value)
		if h.put(sentKey(id, m.Name), encode(n+1)); m.Request != "" {
			h.write(durable.Write{Key: memo, Value: encode(true), TTL: requestKept})
		}
		return v, nil
	})
}

func (h *Home) sent(id tasks.ID, name string) (n int) {
	h.get(sentKey(id, name), &n)
	return n
}

// Event reads one, if it has been sent.
func (h *Home) Event(ctx context.Context, id tasks.ID, e tasks.Event) (value []byte, found bool, err error) {
	r, found, err := h.opt.Records.Get(ctx, eventKey(id, e))
	return r.Value, found, err
}
