package datasystem

// Increments and conditional writes that are applied once, however often they are sent.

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
	"yr/pkg/yr"
)

// PendingIncrementError is the error of an increment that was applied once or not at all, on a node of 0.5 or later.
// It wraps [ErrOutcomeUnknown].
type PendingIncrementError struct{ pendingUpdate }

// PendingWriteError is the error of a conditional write that was applied once or not at all, on a node of 0.6 or later.
// It wraps [ErrOutcomeUnknown].
type PendingWriteError struct{ pendingUpdate }

// pendingUpdate is an update that got no response.
type pendingUpdate struct {
	client *Client
	update *wirepb.KeyUpdate // the first attempt. Its caller is never used for another update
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
	answer, err := c.applyOnce(ctx, u)
	return answer.GetNumber(), err
}

// Retry repeats the increment so that it counts once in all, and returns its sum. It tries until ctx ends, or for a
// minute if ctx has no deadline. Every error is a *PendingIncrementError again.
func (p *PendingIncrementError) Retry(ctx context.Context) (int64, error) {
	answer, err := p.repeat(ctx)
	return answer.GetNumber(), err
}

// Retry repeats the write so that it is applied at most once in all, and reports whether it was. It tries until ctx
// ends, or for a minute if ctx has no deadline. Every error is a *PendingWriteError again.
func (p *PendingWriteError) Retry(ctx context.Context) (bool, error) {
	answer, err := p.repeat(ctx)
	return answer.GetApplied(), err
}

func (p pendingUpdate) Error() string { return p.cause.Error() + ", or use this error's Retry" }

// Unwrap makes the causes visible to errors.Is.
func (p pendingUpdate) Unwrap() error { return p.cause }

// applyOnce sends an update, and repeats it if it gets no response and the node and the edition allow that.
func (c *Client) applyOnce(ctx context.Context, u *wirepb.KeyUpdate) (*wirepb.KeyAnswer, error) {
	if !c.canRepeat(u) {
		return c.update(ctx, u)
	}
	from, began := c.callers.take(), time.Now()
	u.Caller, u.Sequence = from.id, from.sequence
	answer, err := c.update(ctx, u)
	if !errors.Is(err, ErrOutcomeUnknown) {
		c.callers.put(from)
		return answer, err
	}
	first := proto.CloneOf(u) // the program may reuse its buffers
	pending := pendingUpdate{client: c, update: first, began: began, cause: err}
	if !c.session.Edition().Has(edition.DurableUpdates) {
		return nil, pending.public()
	}
	return pending.repeat(ctx)
}

// canRepeat reports whether the node knows the callers of this kind of update.
func (c *Client) canRepeat(u *wirepb.KeyUpdate) bool {
	if u.GetIncrement() {
		return c.session.Welcome().GetKeyPromises()
	}
	return c.session.Welcome().GetRepeatsWrites()
}

func (p pendingUpdate) public() error {
	if p.update.GetIncrement() {
		return &PendingIncrementError{p}
	}
	return &PendingWriteError{p}
}

func (p pendingUpdate) repeat(ctx context.Context) (*wirepb.KeyAnswer, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(timeout(ctx))*time.Millisecond)
	defer cancel()
	for backoff := newBackoff(); backoff.Sleep(ctx); {
		answer, err := p.send(ctx)
		if err == nil {
			return answer, nil
		}
		if !mayPass(err) { // the first code stays, because the refusal's code would say that nothing was changed
			p.cause = fmt.Errorf("a repetition failed (%s) after: %w", err.Error(), p.cause)
			break
		}
	}
	return nil, p.public()
}

func (p pendingUpdate) send(ctx context.Context) (*wirepb.KeyAnswer, error) {
	if !p.client.canRepeat(p.update) {
		return nil, yr.E("update", yr.VersionMismatch, "this node is too old to repeat it; upgrade all nodes")
	}
	// Too low an age could apply the update twice, and the monotonic clock stops while the machine is suspended.
	age := max(time.Since(p.began), time.Since(p.began.Round(0)))
	u := proto.CloneOf(p.update)
	u.AgeMs = uint64(milliseconds(age))
	return p.client.update(ctx, u)
}

// caller has one update under way at a time.
type caller struct {
	id       uint64 // random, and not 0
	sequence uint64 // of its latest update
}

// callers are a client's idle callers. A key remembers only its recent callers, so a client reuses as few as it can.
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
