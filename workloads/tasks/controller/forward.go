package controller

// Events of SendOrStart that an invocation has not consumed when it ends are forwarded to the next invocation with
// its key. SendOrStart sets Invocation.Awaited, so the ended invocation stays due until all of them are forwarded.

import (
	"cmp"
	"slices"

	"yr/workloads/tasks"
)

// pendingEvent is the stored description of an unconsumed event.
type pendingEvent struct {
	tasks.PendingEvent
	Forward *forwarding `json:"forward,omitempty"` // nil unless the event is from SendOrStart
}

// forwarding holds the facts that decide whether and how an event is forwarded.
type forwarding struct {
	Origin      tasks.ID `json:"origin"`       // the invocation that SendOrStart returned to the sender
	Key         string   `json:"key"`          // Message.Key
	Initial     bool     `json:"initial"`      // the event's present invocation was started for it
	AfterCancel bool     `json:"after_cancel"` // it arrived after the request to cancel its present invocation
}

// eventStartKey holds the Start that came with a pending event.
func eventStartKey(id tasks.ID, e tasks.Event) string {
	return extrasOf(id) + "start/" + digest(e.Name) + "/" + sortable(int64(e.Number))
}

// initialCountKey holds the number of events that an invocation was started for, without those that it has forwarded.
func initialCountKey(id tasks.ID) string { return extrasOf(id) + "initial-events" }

// successorKey holds the invocation that was started for the events of an ended one.
func successorKey(id tasks.ID) string { return extrasOf(id) + "successor" }

// forwardedKey holds the invocation that now has an event. Only the event's origin has this record.
func forwardedKey(origin tasks.ID, name, key string) string {
	return extrasOf(origin) + "forwarded/" + digest(name, key)
}

func (s *store) addInitialEvents(id tasks.ID, n int) {
	var count int
	s.get(initialCountKey(id), &count)
	s.put(initialCountKey(id), encode(count+n))
}

func isOpen(v *tasks.Invocation) bool { return v != nil && v.Ended == 0 }

// forwardEvents forwards the events of an ended invocation, and warns of those that must stay. It does nothing for
// any other invocation. Each event moves in one transaction, and a second call completes an interrupted one.
func (c *Controller) forwardEvents(id tasks.ID) {
	v := c.load(id)
	if v == nil || v.Ended == 0 || !v.Awaited || v.Key == "" {
		return
	}
	f := c.Catalog.queues[id.Queue()].function
	if c.Catalog.projects[f.Project].Deleted != 0 {
		return
	}
	leaving, staying, reason := c.store.unconsumedEvents(v)
	if len(leaving) > 0 {
		if err := c.moveEvents(v, f, leaving); err != nil {
			staying, reason = append(staying, leaving...), "none could be started: "+err.Error()
		}
	}
	if len(staying) > 0 {
		c.change(v, func(v *tasks.Invocation) { v.WarnOfUnhandledEvents(len(staying), staying[0].Name, reason) })
	}
}

// unconsumedEvents divides an ended invocation's events of SendOrStart into those to forward and those that stay.
func (s *store) unconsumedEvents(v *tasks.Invocation) (leaving, staying []pendingEvent, reason string) {
	var events []pendingEvent
	var consumed int // of the initial events
	s.get(initialCountKey(v.ID), &consumed)
	for r := range s.all(pendingOf(v.ID)) {
		var e pendingEvent
		if s.check(decode(r, &e)) && e.Forward != nil {
			events = append(events, e)
			if e.Forward.Initial {
				consumed--
			}
		}
	}
	for _, e := range events {
		switch {
		case v.State == tasks.Cancelled && !e.Forward.AfterCancel:
			staying, reason = append(staying, e), "they were cancelled with the task"
		case e.Forward.Initial && consumed == 0: // forwarding would start invocations without end
			staying, reason = append(staying, e), "this run was started for them and took none"
		default:
			leaving = append(leaving, e)
		}
	}
	return leaving, staying, reason
}

// moveEvents moves events to the open invocation with the ended one's key, or else to a successor.
func (c *Controller) moveEvents(ended *tasks.Invocation, f *tasks.Function, events []pendingEvent) (err error) {
	to := c.load(c.store.holderOfKey(f, ended.Key))
	initial := !isOpen(to)
	if initial {
		oldest := slices.MinFunc(events, func(a, b pendingEvent) int { return cmp.Compare(a.At, b.At) })
		if to, err = c.successor(ended, f, oldest.Event); err != nil {
			return err
		}
	}
	for _, e := range events {
		if s := new(Start); c.store.get(eventStartKey(ended.ID, e.Event), s) {
			c.store.holdEventValues(to.ID, s)
		}
		c.store.reserve()
		if !to.Awaited || slices.Contains(to.Events, e.Name) {
			to = c.announceEvent(to, e.Name, true)
		}
		c.store.moveEvent(ended.ID, to, e, initial)
	}
	// The key moves with the last event. Until then SendOrStart finds the ended invocation, so no new event overtakes.
	c.store.put(idempotencyKey(f, ended.Key), encode([]tasks.ID{to.ID}))
	return nil
}

// successor starts an invocation as the sender of an event has asked, unless an interrupted call has done so.
// It ignores the quota, because the event and the input are already stored.
func (c *Controller) successor(ended *tasks.Invocation, f *tasks.Function, e tasks.Event) (*tasks.Invocation, error) {
	var id tasks.ID
	c.store.get(successorKey(ended.ID), &id)
	if v := c.load(id); isOpen(v) {
		return v, nil
	}
	var s Start
	if !c.store.get(eventStartKey(ended.ID, e), &s) {
		return nil, errUnconfirmed // the controller has stopped
	}
	q := c.Catalog.queues[s.Queue]
	if q == nil { // the sender's version was replaced and collected
		latest, err := c.Catalog.Latest(f.Project, f.Name)
		if err != nil {
			return nil, err
		}
		q = c.Catalog.queues[latest.Queue]
	}
	if err := q.useValues(s.Values, c.clusterNow); err != nil {
		return nil, err
	}
	template := s.template(c.now, s.caller(c.ctx))
	template.Input, template.Call = s.Inputs[0], tasks.Preview(cmp.Or(s.Preview...))
	template.ID = q.nextID(c.clusterNow)
	q.holdUnnamedValues(&s, []tasks.ID{template.ID})
	v := c.begin(q, template)
	c.store.put(successorKey(ended.ID), encode(v.ID))
	return v, nil
}

// moveEvent moves the committed records of one event. The event keeps its time.
func (s *store) moveEvent(from tasks.ID, to *tasks.Invocation, e pendingEvent, initial bool) {
	value, _, valueErr := s.records.Get(s.ctx, eventKey(from, e.Event))
	start, _, startErr := s.records.Get(s.ctx, eventStartKey(from, e.Event))
	s.check(cmp.Or(valueErr, startErr))
	s.takeEvent(from, e.Event)
	if e.Forward.Initial {
		s.addInitialEvents(from, -1)
	}
	origin, key := e.Forward.Origin, e.Forward.Key
	if key != "" {
		if from != origin { // otherwise a backlog would leave records in every invocation that it passes
			s.remove(eventDedupKey(from, e.Name, key))
			s.remove(eventNumberKey(from, e.Name, key))
		}
		if s.exists(eventDedupKey(origin, e.Name, key)) { // the origin has not expired
			s.put(forwardedKey(origin, e.Name, key), encode(to.ID))
		}
		if s.exists(eventDedupKey(to.ID, e.Name, key)) { // the sender has repeated the event
			return
		}
	}
	e.Forward = &forwarding{Origin: origin, Key: key, Initial: initial, AfterCancel: to.Cancelled != 0}
	s.putEvent(to.ID, e, key, value.Value, start.Value)
}

// originOfEvent returns the invocation through which Reply finds an event that the invocation id has received.
func (s *store) originOfEvent(id tasks.ID, name, key string) tasks.ID {
	e := tasks.Event{Name: name}
	s.get(eventNumberKey(id, name, key), &e.Number)
	var pending pendingEvent
	s.get(pendingKey(id, e), &pending)
	if pending.Forward != nil && s.exists(forwardedKey(pending.Forward.Origin, name, key)) {
		return pending.Forward.Origin
	}
	return id
}
