package home

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"yr/pkg/durable"
	"yr/workloads/tasks"
)

// An event has two records until a wait takes it: its value, and a description. Events that 7e3a5e4 stored have only the value.

// Message is an event on its way to an invocation.
type Message struct {
	Name    string `json:"name"`
	Value   []byte `json:"value"`   // a pickle or JSON
	Request string `json:"request"` // a random name, by which it is known when it is sent again
	Key     string `json:"key"`     // further events of this name and key are dropped
	Shown   string `json:"shown"`   // Value, for people
}

// Send stores an event for an invocation that has not ended. Each wait for its name takes the next one.
func (h *Home) Send(ctx context.Context, id tasks.ID, m Message) (*tasks.Invocation, error) {
	if err := cmp.Or(tasks.CheckName("event", m.Name, tasks.MaxName), tasks.CheckRange("the size of an event", len(m.Value), 0, tasks.MaxInput)); err != nil {
		return nil, err
	}
	if m.Shown == "" && json.Valid(m.Value) {
		m.Shown = string(m.Value)
	}
	memo := durable.Write{Value: encode(true)}
	if m.Key != "" {
		memo.Key = extrasOf(id) + "key/" + digest(m.Name, m.Key)
	} else if m.Request != "" {
		memo.Key, memo.TTL = keyPrefix+digest(string(id), m.Request), requestKept
	}
	return ask(ctx, h, func() (*tasks.Invocation, error) {
		v := h.load(id)
		switch {
		case v == nil:
			return nil, tasks.About(id, tasks.ErrNoInvocation)
		case memo.Key != "" && h.get(memo.Key, new(bool)):
			return v, nil
		case v.Ended != 0:
			return nil, tasks.About(id, tasks.ErrEnded)
		}
		v = h.change(v, func(v *tasks.Invocation) {
			if v.Extras = true; slices.Contains(v.Events, m.Name) {
				v.Wake()
			}
		})
		e := tasks.Event{Name: m.Name, Number: h.sent(id, m.Name)}
		h.put(eventKey(id, e), m.Value)
		h.put(pendingKey(id, e), encode(tasks.PendingEvent{Event: e, At: h.now, Shown: tasks.Shown(m.Shown)}))
		if h.put(sentKey(id, m.Name), encode(e.Number+1)); memo.Key != "" {
			h.write(memo)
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

// takeEvent removes an event in the transaction that stores the record of its wait.
func (h *Home) takeEvent(id tasks.ID, e tasks.Event) {
	h.remove(eventKey(id, e))
	h.remove(pendingKey(id, e))
	next, sent := tasks.Event{Name: e.Name}, h.sent(id, e.Name)
	h.get(firstKey(id, e.Name), &next.Number)
	for next.Number < sent && !h.exists(eventKey(id, next)) {
		next.Number++
	}
	h.put(firstKey(id, e.Name), encode(next.Number))
}

// NextEvent is the answer to a wait.
type NextEvent struct {
	Number int        `json:"number"` // of the event, or the one that it will have
	Sent   bool       `json:"sent"`
	At     tasks.Time `json:"at"` // 0: unknown
	Value  []byte     `json:"value"`
}

// NextEvent finds the first event of a name that no wait has taken, from a number on.
func (h *Home) NextEvent(ctx context.Context, id tasks.ID, e tasks.Event) (NextEvent, error) {
	var sent, first int
	_, noCount := read(ctx, h.opt.Records, sentKey(id, e.Name), &sent)
	_, noFirst := read(ctx, h.opt.Records, firstKey(id, e.Name), &first)
	if err := cmp.Or(noCount, noFirst); err != nil {
		return NextEvent{}, err
	}
	for e.Number = max(e.Number, first); e.Number < sent; e.Number++ {
		if value, found, err := h.Event(ctx, id, e); err != nil || found {
			var pending tasks.PendingEvent
			_, unread := read(ctx, h.opt.Records, pendingKey(id, e), &pending)
			return NextEvent{Number: e.Number, Sent: true, At: pending.At, Value: value}, cmp.Or(err, unread)
		}
	}
	return NextEvent{Number: e.Number}, nil
}

// Pending lists up to tasks.MaxPending events that no wait has taken, the oldest first.
func (h *Home) Pending(ctx context.Context, id tasks.ID) ([]tasks.PendingEvent, error) {
	page, err := h.opt.Records.Range(ctx, pendingOf(id), durable.PrefixEnd(pendingOf(id)), tasks.MaxPending)
	events := make([]tasks.PendingEvent, len(page.Records))
	for i, r := range page.Records {
		err = cmp.Or(err, decode(r, &events[i]))
	}
	slices.SortStableFunc(events, func(a, b tasks.PendingEvent) int { return cmp.Compare(a.At, b.At) })
	return events, err
}
