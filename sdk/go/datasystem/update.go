package datasystem

// Counters, conditional writes and times to live.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// ErrOutcomeUnknown is the cause of an error about an increment or a conditional write that got no response. It was
// applied once or not at all, and is not repeated. After any other error, nothing was changed.
var ErrOutcomeUnknown = errors.New("the outcome is unknown, so read the key before you repeat the call")

// Increment adds to a counter atomically, and returns the sum. The value is a decimal int64, and a missing key counts
// as 0. The options are [Mode] and [TTL], which applies only if this call creates the key.
func (c *Client) Increment(ctx context.Context, key string, amount int64, options ...SetOption) (int64, error) {
	answer, err := c.update(ctx, &wirepb.KeyUpdate{Key: raw(key), Increment: true, Amount: amount}, options)
	return answer.GetNumber(), err
}

// CompareAndSet writes value only if the key has the expected one, and reports whether it had. Each has 1 to 4096
// bytes, or is nil for a key that does not exist, so a nil value deletes the key. The options are [Mode] and [TTL].
func (c *Client) CompareAndSet(ctx context.Context, key string, expected, value []byte, options ...SetOption) (bool, error) {
	for _, v := range [][]byte{expected, value} {
		if v != nil && (len(v) == 0 || len(v) > wire.MaxInlinePut) {
			return false, badConditionalValue(v)
		}
	}
	answer, err := c.update(ctx, &wirepb.KeyUpdate{Key: raw(key), Expected: expected, Value: value}, options)
	return answer.GetApplied(), err
}

// SetIfAbsent creates a key with a value of 1 to 4096 bytes, and reports whether this call did. Unlike a write with
// [IfAbsent], it is not repeated after a restart of the daemon, so the winner is never told that it has lost.
func (c *Client) SetIfAbsent(ctx context.Context, key string, value []byte, options ...SetOption) (bool, error) {
	if value == nil {
		return false, badConditionalValue(value)
	}
	return c.CompareAndSet(ctx, key, nil, value, options...)
}

// TimeToLive returns the time until a key expires, or 0 if it never does. A missing key is [ErrNotFound].
func (c *Client) TimeToLive(ctx context.Context, key string) (time.Duration, error) {
	if err := yr.CheckKey(raw(key)); err != nil {
		return 0, err
	}
	answer, err := c.askRare(ctx, &wirepb.KeyAsk{Ask: &wirepb.KeyAsk_TimeToLive{TimeToLive: raw(key)}})
	return time.Duration(answer.GetNumber()) * time.Millisecond, err
}

func badConditionalValue(value []byte) error {
	return yr.E("compare and set", yr.ParamInvalid, "a value has %d bytes; give 1 to %d", len(value), wire.MaxInlinePut)
}

// update sends a request at most once.
func (c *Client) update(ctx context.Context, u *wirepb.KeyUpdate, options []SetOption) (*wirepb.KeyAnswer, error) {
	if err := yr.CheckKey(u.GetKey()); err != nil {
		return nil, err
	}
	set, err := c.settings(options)
	if err != nil {
		return nil, err
	}
	if set != (wire.KeySet{Mode: set.Mode, TTL: set.TTL, Consistency: yr.Causal}) {
		return nil, yr.E("update", yr.ParamInvalid, "an option does not apply to it; give only Mode and TTL")
	}
	u.Mode, u.TtlSeconds = uint32(set.Mode), set.TTL
	sent := false
	response, err := c.session.Ask(ctx, 0, func(dst []byte, corr uint64) []byte {
		sent = true
		request := &wirepb.KeyAsk{TimeoutMs: timeout(ctx), Ask: &wirepb.KeyAsk_Update{Update: u}}
		return wire.AppendMessage(dst, wire.KeyAskType, corr, request)
	}, nil)
	if !sent {
		return nil, err
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", err, ErrOutcomeUnknown)
	}
	answer, err := decodeKeyAnswer(response.Body)
	if code := yr.CodeOf(err); code == yr.Communication || code == yr.DeadlineExceeded {
		return nil, fmt.Errorf("%w: %w", err, ErrOutcomeUnknown)
	}
	return answer, err
}
