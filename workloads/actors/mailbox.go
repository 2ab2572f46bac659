package actors

import (
	"context"
	"errors"
	"slices"
	"time"

	"yr/pkg/yr"
)

// mailbox lets an actor have one turn at a time, in the order of arrival. Actors.mu protects it.
type mailbox struct {
	queue     []*request
	bytes     int
	reserved  int  // requests that picked this pooled instance and are not enqueued yet
	busy      bool // a turn is running
	rejecting bool
}

func (m *mailbox) load() int {
	if m.busy {
		return m.reserved + len(m.queue) + 1
	}
	return m.reserved
}

// submit enqueues a request, and waits for the reply unless the request is one-way.
//
// hot: if the mailbox is empty, the turn runs in the caller's goroutine.
func (act *activation) submit(ctx context.Context, r *request) (reply, error) {
	first, err := act.enqueue(r, act.checkOneWay(ctx, r))
	switch {
	case err != nil, r.OneWay:
		return reply{}, err
	case !first:
		return act.await(ctx, r)
	}
	resp := act.turn(r)
	if next := act.next(); next != nil {
		act.a.goTracked(func() { act.drain(next) })
	}
	return resp, resp.err
}

// checkOneWay checks the action and the ownership before a one-way request is acknowledged, because its sender cannot receive a later
// error.
func (act *activation) checkOneWay(ctx context.Context, r *request) error {
	if !r.OneWay {
		return nil
	}
	_, err := act.a.typeFor(r, act.typeName)
	if err == nil && !act.isOwner() {
		_, err = act.submit(ctx, &request{Message: Message{To: r.To}, Verb: verbEnsureOwner, deadline: r.deadline})
	}
	return err
}

func (act *activation) enqueue(r *request, checkErr error) (first bool, err error) {
	a := act.a
	a.mu.Lock()
	defer a.mu.Unlock()
	if act.pooled() {
		act.reserved--
	}
	switch {
	case checkErr != nil:
		return false, checkErr
	case act.rejecting || a.Stopping():
		return false, errMoved
	case !act.busy:
		act.busy = true
		a.busy++
		if r.OneWay {
			a.wg.Go(func() { act.drain(r) })
		}
		return true, nil
	case len(act.queue) >= MaxMailbox || act.bytes+r.Payload.size() > MaxMailboxBytes:
		return false, Errorf(r.To, yr.RateLimited, "its mailbox is full with %d messages of %d bytes; send again later", len(act.queue), act.bytes)
	case !r.OneWay:
		r.done = make(chan reply, 1)
	}
	act.queue, act.bytes = append(act.queue, r), act.bytes+r.Payload.size()
	return false, nil
}

func (act *activation) await(ctx context.Context, r *request) (reply, error) {
	var cycles <-chan error
	if len(r.Callers) > 0 {
		var stop func()
		cycles, stop = act.a.detectDeadlock(r)
		defer stop()
	}
	var cycle error
	select {
	case resp := <-r.done:
		return resp, resp.err
	case cycle = <-cycles:
	case <-ctx.Done():
	case <-time.After(time.Until(r.deadline)):
	}
	act.a.mu.Lock()
	at := slices.Index(act.queue, r)
	if at >= 0 {
		act.queue, act.bytes = slices.Delete(act.queue, at, at+1), act.bytes-r.Payload.size()
	}
	act.a.mu.Unlock()
	if at >= 0 && cycle != nil {
		return reply{}, cycle
	}
	if at >= 0 && act.machine.Starting() {
		return reply{}, errMachineStarting(r.To, yr.GetTimeout)
	}
	if at >= 0 {
		return reply{}, Errorf(r.To, yr.GetTimeout, "it was busy for as long as the call could wait; the action did not run. Do actors wait for each other in a circle?")
	}
	resp := <-r.done
	return resp, resp.err
}

// next dequeues the next request. If there is none, it marks the mailbox idle and returns nil.
func (act *activation) next() *request {
	act.a.mu.Lock()
	defer act.a.mu.Unlock()
	if len(act.queue) == 0 {
		act.queue, act.busy = nil, false
		act.a.busy--
		return nil
	}
	r := act.queue[0]
	act.queue[0] = nil
	act.queue, act.bytes = act.queue[1:], act.bytes-r.Payload.size()
	return r
}

func (act *activation) drain(r *request) {
	for ; r != nil; r = act.next() {
		if r.OneWay {
			act.oneWay(r)
		} else {
			r.done <- act.turn(r)
		}
	}
}

// oneWay runs an acknowledged request. If the request cannot run on this node, it becomes a stored message.
func (act *activation) oneWay(r *request) {
	a := act.a
	r.deadline = time.Now().Add(defaultQueueTimeout)
	resp := act.turn(r)
	for resp.err != nil && yr.GrowthOf(resp.err).Starting && !a.Stopping() { // later calls must not overtake it
		r.deadline = time.Now().Add(defaultQueueTimeout)
		resp = act.turn(r)
	}
	if r.Verb == verbInvoke && (errors.Is(resp.err, errMoved) || errors.Is(resp.err, yr.ResourceNotEnough)) {
		_ = act.flush() // so that later requests are stored too, in order
		writes, err := a.messageWrites(r.Message)
		resp.err = errors.Join(err, a.store.write(writes...))
	}
	if resp.err != nil || resp.Next != nil {
		a.goTracked(func() { a.finishAsync(&r.Message, resp) }) // the next actor may be this one
	}
}
