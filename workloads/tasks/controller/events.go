package controller

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"yr/pkg/durable"
	"yr/workloads/tasks"
)

// Until a wait consumes an event, the event has two records: its value and a description. Release 0.1.0 stored only the value.

// Message is a request to send an event to an invocation.
type Message struct {
	Name    string `json:"name"`
	Value   []byte `json:"value"`   // a pickle or JSON
	Request string `json:"request"` // a random ID that deduplicates resent requests
	Key     string `json:"key"`     // later events with the same name and key are dropped
	Preview string `json:"shown"`   // Value in readable form
}

func (m *Message) check() error {
	return cmp.Or(tasks.CheckName("event", m.Name, tasks.MaxName), tasks.CheckRange("the size of an event", len(m.Value), 0, tasks.MaxInput))
}

// eventNumberKey holds the number of an event that has a key. The reply is stored under that number.
func eventNumberKey(id tasks.ID, name, key string) string {
	return extrasOf(id) + "number/" + digest(name, key)
}

// eventDedupKey exists once an invocation has received an event with this name and key.
func eventDedupKey(id tasks.ID, name, key string) string {
	return extrasOf(id) + "key/" + digest(name, key)
}

// Send stores an event for an open invocation. Each wait for the event's name consumes one event, in order.
func (c *Controller) Send(ctx context.Context, id tasks.ID, m Message) (*tasks.Invocation, error) {
	if err := m.check(); err != nil {
		return nil, err
	}
	return call(ctx, c, func() (*tasks.Invocation, error) { return c.sendEvent(id, m, nil, false) })
}

// SendOrStart sends s.Event to the open invocation that has s.Key. If there is none, it starts one, which takes the key
// over. The invocation has no parent, because many callers share it. If it ends without consuming the event, the
// event is forwarded.
func (c *Controller) SendOrStart(ctx context.Context, s Start) ([]tasks.ID, error) {
	if err := cmp.Or(s.check(), s.Event.check(), tasks.CheckName("key", s.Key, tasks.MaxName)); err != nil {
		return nil, err
	}
	s.Parent, s.Step = "", nil
	m, withoutEvent := *s.Event, s
	withoutEvent.Event, withoutEvent.Standby = nil, ""
	start := encode(withoutEvent)
	if start == nil || encode(m.Key) == nil {
		return nil, tasks.Invalid("the key of an event and the texts of a start must be UTF-8")
	}
	send := func() (ids []tasks.ID, err error) {
		q := c.Catalog.queues[s.Queue]
		if q == nil {
			return nil, tasks.ErrNoVersion
		}
		// A repeated request finds its invocation even if the key has since passed to another one.
		request := cmp.Or(m.Key, m.Request, s.Request)
		dedup := idempotencyPrefix + digest(q.function.Project, q.function.Name, s.Key, m.Name, request)
		if request != "" && c.store.get(dedup, &ids) {
			return ids, nil
		}
		c.forwardEvents(c.store.holderOfKey(q.function, s.Key)) // earlier events come first
		v := c.load(c.store.holderOfKey(q.function, s.Key))
		switch {
		case v != nil && c.store.exists(eventNumberKey(v.ID, m.Name, m.Key)):
			return []tasks.ID{c.store.originOfEvent(v.ID, m.Name, m.Key)}, nil
		case isOpen(v):
			ids, err = []tasks.ID{v.ID}, q.useValues(s.Values, c.clusterNow) // a successor may need the values
			if err == nil {
				c.store.holdEventValues(v.ID, &s)
			}
		default:
			ids, err = c.start(s, s.caller(ctx))
		}
		if err != nil {
			return nil, err
		}
		if _, err = c.sendEvent(ids[0], m, start, !isOpen(v)); err == nil && request != "" {
			c.store.write(durable.Write{Key: dedup, Value: encode(ids), TTL: requestTTL})
		}
		return ids, err
	}
	return call(ctx, c, func() ([]tasks.ID, error) { return c.replacingStandby(&s, send) })
}

// holderOfKey returns the invocation that has an idempotency key, or "".
func (s *store) holderOfKey(f *tasks.Function, key string) tasks.ID {
	var ids []tasks.ID
	s.get(idempotencyKey(f, key), &ids)
	return cmp.Or(ids...)
}

// sendEvent stores an event unless it is a duplicate. For an event of SendOrStart, start is the encoded Start, and
// initial says whether the invocation was started for the event.
func (c *Controller) sendEvent(id tasks.ID, m Message, start []byte, initial bool) (*tasks.Invocation, error) {
	if m.Preview == "" && json.Valid(m.Value) {
		m.Preview = string(m.Value)
	}
	dedup := durable.Write{Value: encode(true)}
	if m.Key != "" {
		dedup.Key = eventDedupKey(id, m.Name, m.Key)
	} else if m.Request != "" {
		dedup.Key, dedup.TTL = idempotencyPrefix+digest(string(id), m.Request), requestTTL
	}
	v := c.load(id)
	switch {
	case v == nil:
		return nil, tasks.About(id, tasks.ErrNoInvocation)
	case dedup.Key != "" && c.store.get(dedup.Key, new(bool)):
		return v, nil
	case v.Ended != 0:
		return nil, tasks.About(id, tasks.ErrEnded)
	}
	if q := c.Catalog.queues[v.Queue()]; q != nil {
		if err := c.checkSpace(q.function, len(m.Value)+len(start)+recordOverhead); err != nil {
			return nil, err
		}
	}
	e := pendingEvent{}
	e.Name, e.At, e.Preview = m.Name, c.now, tasks.Preview(m.Preview)
	if start != nil {
		e.Forward = &forwarding{Origin: id, Key: m.Key, Initial: initial, AfterCancel: v.Cancelled != 0}
	}
	v = c.announceEvent(v, m.Name, start != nil)
	c.store.putEvent(id, e, m.Key, m.Value, start)
	if dedup.Key != "" {
		c.store.write(dedup)
	}
	return v, nil
}

// announceEvent prepares an invocation for putEvent, and wakes it if it waits for the event.
func (c *Controller) announceEvent(v *tasks.Invocation, name string, forwardable bool) *tasks.Invocation {
	c.store.reserveFor(4) // the change and up to 16 writes of a forwarded event
	return c.change(v, func(v *tasks.Invocation) {
		v.Extras, v.Awaited = true, v.Awaited || forwardable
		if slices.Contains(v.Events, name) {
			v.Wake()
		}
	})
}

// putEvent stores an event under the next number of its name.
func (s *store) putEvent(id tasks.ID, e pendingEvent, key string, value, start []byte) {
	e.Number = s.eventCount(id, e.Name)
	s.put(eventKey(id, e.Event), value)
	s.put(pendingKey(id, e.Event), encode(e))
	s.put(sentKey(id, e.Name), encode(e.Number+1))
	if key != "" {
		s.put(eventDedupKey(id, e.Name, key), encode(true))
		s.put(eventNumberKey(id, e.Name, key), encode(e.Number))
	}
	if e.Forward != nil {
		s.put(eventStartKey(id, e.Event), start)
		if e.Forward.Initial {
			s.addInitialEvents(id, 1)
		}
	}
}

func (s *store) eventCount(id tasks.ID, name string) (n int) {
	s.get(sentKey(id, name), &n)
	return n
}

// Event reads the value of an event.
func (rd Reader) Event(ctx context.Context, id tasks.ID, e tasks.Event) (value []byte, found bool, err error) {
	r, found, err := rd.records.Get(ctx, eventKey(id, e))
	return r.Value, found, err
}

// takeEvent removes an event in the transaction that stores the record of its wait.
func (s *store) takeEvent(id tasks.ID, e tasks.Event) {
	s.remove(eventKey(id, e))
	s.remove(pendingKey(id, e))
	s.remove(eventStartKey(id, e))
	next, sent := tasks.Event{Name: e.Name}, s.eventCount(id, e.Name)
	s.get(firstKey(id, e.Name), &next.Number)
	for next.Number < sent && !s.exists(eventKey(id, next)) {
		next.Number++
	}
	s.put(firstKey(id, e.Name), encode(next.Number))
}

// NextEvent is the response to a wait for an event.
type NextEvent struct {
	Number int        `json:"number"` // the event's number, even if it has not been sent yet
	Sent   bool       `json:"sent"`
	At     tasks.Time `json:"at"` // 0 if unknown
	Value  []byte     `json:"value"`
}

// NextEvent finds the first unconsumed event named e.Name whose number is at least e.Number.
func (rd Reader) NextEvent(ctx context.Context, id tasks.ID, e tasks.Event) (NextEvent, error) {
	var sent, first int
	_, noCount := read(ctx, rd.records, sentKey(id, e.Name), &sent)
	_, noFirst := read(ctx, rd.records, firstKey(id, e.Name), &first)
	if err := cmp.Or(noCount, noFirst); err != nil {
		return NextEvent{}, err
	}
	for e.Number = max(e.Number, first); e.Number < sent; e.Number++ {
		if value, found, err := rd.Event(ctx, id, e); err != nil || found {
			var pending tasks.PendingEvent
			_, readErr := read(ctx, rd.records, pendingKey(id, e), &pending)
			return NextEvent{Number: e.Number, Sent: true, At: pending.At, Value: value}, cmp.Or(err, readErr)
		}
	}
	return NextEvent{Number: e.Number}, nil
}

// Pending lists up to tasks.MaxPending unconsumed events, oldest first.
func (rd Reader) Pending(ctx context.Context, id tasks.ID) ([]tasks.PendingEvent, error) {
	page, err := rd.records.Range(ctx, pendingOf(id), durable.PrefixEnd(pendingOf(id)), tasks.MaxPending)
	events := make([]tasks.PendingEvent, len(page.Records))
	for i, r := range page.Records {
		err = cmp.Or(err, decode(r, &events[i]))
	}
	slices.SortStableFunc(events, func(a, b tasks.PendingEvent) int { return cmp.Compare(a.At, b.At) })
	return events, err
}
