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
	queue    []*request
	bytes    int
	promised int  // requests that have chosen this instance of a pool, and are not here yet
	busy     bool // somebody has the turn
	ended    bool
}

func (m *mailbox) load() int {
	if m.busy {
		return m.promised + len(m.queue) + 1
	}
	return m.promised
}

// hot: a caller who finds the mailbox empty takes the turn in its own goroutine.
func (act *activation) take(ctx context.Context, r *request) (reply, error) {
	first, err := act.enqueue(r, act.vouch(ctx, r))
	switch {
	case err != nil, r.OneWay:
		return reply{}, err
	case !first:
		return act.await(ctx, r)
	}
	answer := act.turn(r)
	if next := act.next(); next != nil {
		act.a.start(func() { act.drain(next) })
	}
	return answer, answer.err
}

// vouch finds out what the sender of a one-way request cannot be told later.
func (act *activation) vouch(ctx context.Context, r *request) error {
	if !r.OneWay {
		return nil
	}
	_, err := act.a.typeFor(r, act.typeName)
	if err == nil && !act.held() {
		_, err = act.take(ctx, &request{Message: Message{To: r.To}, Verb: verbHold, deadline: r.deadline})
	}
	return err
}

func (act *activation) enqueue(r *request, refusal error) (first bool, err error) {
	a := act.a
	a.mu.Lock()
	defer a.mu.Unlock()
	if act.pooled() {
		act.promised--
	}
	switch {
	case refusal != nil:
		return false, refusal
	case act.ended || a.Stopping():
		return false, errMoved
	case !act.busy:
		act.busy = true
		a.busy++
		if r.OneWay {
			a.working.Go(func() { act.drain(r) })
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
	var circles <-chan error
	if len(r.Callers) > 0 {
		var stop func()
		circles, stop = act.a.watchForCircle(r)
		defer stop()
	}
	var circle error
	select {
	case answer := <-r.done:
		return answer, answer.err
	case circle = <-circles:
	case <-ctx.Done():
	case <-time.After(time.Until(r.deadline)):
	}
	act.a.mu.Lock()
	at := slices.Index(act.queue, r)
	if at >= 0 {
		act.queue, act.bytes = slices.Delete(act.queue, at, at+1), act.bytes-r.Payload.size()
	}
	act.a.mu.Unlock()
	if at >= 0 && circle != nil {
		return reply{}, circle
	}
	if at >= 0 {
		return reply{}, Errorf(r.To, yr.GetTimeout, "it was busy for as long as the call could wait; the action did not run. Do actors wait for each other in a circle?")
	}
	answer := <-r.done
	return answer, answer.err
}

// next passes the turn on, or gives it up.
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

// oneWay gives a turn to a request that was acknowledged. If it cannot have one here, it becomes a letter.
func (act *activation) oneWay(r *request) {
	a := act.a
	r.deadline = time.Now().Add(defaultPatience)
	answer := act.turn(r)
	if r.Verb == verbAct && (errors.Is(answer.err, errMoved) || errors.Is(answer.err, yr.ResourceNotEnough)) {
		_ = act.flush() // those behind it follow, in order
		writes, err := a.letters(r.Message)
		answer.err = errors.Join(err, a.store.write(writes...))
	}
	if answer.err != nil || answer.Next != nil {
		a.start(func() { a.finish(&r.Message, answer) }) // the next actor may be this one
	}
}
