package datasystem

// Increments that count once, however often they are sent.

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"yr/pkg/edition"
	"yr/pkg/wire/wirepb"
)

// PendingIncrementError is the error of an increment that was applied once or not at all, on a node of 0.5 or later.
// It wraps [ErrOutcomeUnknown].
type PendingIncrementError struct {
	client *Client
	update *wirepb.KeyUpdate // the first attempt. Its caller is never used for another increment
	began  time.Time         // before that attempt
	cause  error
}

// Increment adds to a counter atomically, and returns the sum. The value is a decimal int64, and a missing key counts
// as 0. The options are [Mode] and [TTL], which applies only if this call creates the key.
//
// The mode is as for [Client.CompareAndSet]. From edition 0.5 on, an increment without a response is repeated as by
// [PendingIncrementError.Retry].
func (c *Client) Increment(ctx context.Context, key string, amount int64, options ...SetOption) (int64, error) {
	u := &wirepb.KeyUpdate{Key: raw(key), Increment: true, Amount: amount}
	if err := c.prepare(ctx, u, options); err != nil {
		return 0, err
	}
	if !c.session.Welcome().GetKeyPromises() {
		answer, err := c.update(ctx, u)
		return answer.GetNumber(), err
	}
	from, began := c.callers.take(), time.Now()
	u.Caller, u.Sequence = from.id, from.sequence
	answer, err := c.update(ctx, u)
	if !errors.Is(err, ErrOutcomeUnknown) {
		c.callers.put(from)
		return answer.GetNumber(), err
	}
	pending := &PendingIncrementError{client: c, update: u, began: began, cause: err}
	if !c.session.Edition().Has(edition.DurableUpdates) {
		return 0, pending
	}
	return pending.Retry(ctx)
}

func (p *PendingIncrementError) Error() string {
	return p.cause.Error() + ", or use this error's Retry"
}

// Unwrap makes the causes visible to errors.Is.
func (p *PendingIncrementError) Unwrap() error { return p.cause }

// Retry repeats the increment so that it counts once in all, and returns its sum. It tries until ctx ends, or for a
// minute if ctx has no deadline. Every error is a *PendingIncrementError again.
func (p *PendingIncrementError) Retry(ctx context.Context) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(timeout(ctx))*time.Millisecond)
	defer cancel()
	for backoff := newBackoff(); backoff.Sleep(ctx); {
		sum, err := p.send(ctx)
		if err == nil {
			return sum, nil
		}
		if !mayPass(err) {
			refused := *p // it keeps the first code, because the refusal's code would say that nothing was changed
			refused.cause = fmt.Errorf("a repetition failed (%s) after: %w", err.Error(), p.cause)
			return 0, &refused
		}
	}
	return 0, p
}

func (p *PendingIncrementError) send(ctx context.Context) (int64, error) {
	if err := p.client.requirePromises(); err != nil {
		return 0, err
	}
	// Too low an age could count twice, and the monotonic clock stops while the machine is suspended.
	age := max(time.Since(p.began), time.Since(p.began.Round(0)))
	u := proto.CloneOf(p.update)
	u.AgeMs = uint64(milliseconds(age))
	answer, err := p.client.update(ctx, u)
	return answer.GetNumber(), err
}

// caller has one increment under way at a time.
type caller struct {
	id       uint64 // random, and not 0
	sequence uint64 // of its latest increment
}

// callers are a client's idle callers. A counter remembers only its recent callers, so a client reuses as few as it can.
type callers struct {
	mu   sync.Mutex
	idle []caller
}

// take returns a caller with its next sequence number.
func (cs *callers) take() caller {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if len(cs.idle) == 0 {
		return caller{id: rand.Uint64() | 1, sequence: 1} //nolint:gosec // it is no secret
	}
	last := cs.idle[len(cs.idle)-1]
	cs.idle = cs.idle[:len(cs.idle)-1]
	return caller{id: last.id, sequence: last.sequence + 1}
}

func (cs *callers) put(idle caller) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.idle = append(cs.idle, idle)
}
