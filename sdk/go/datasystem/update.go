package datasystem

// Conditional writes and times to live, and what counters and locks share.

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"yr/pkg/edition"
	"yr/pkg/retry"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// ErrOutcomeUnknown is the cause of an error about an increment or a conditional write that got no response. It was
// applied once or not at all. After any other error, nothing was changed.
var ErrOutcomeUnknown = errors.New("the outcome is unknown, so read the key before you repeat the call")

// CompareAndSet writes value only if the key has the expected one, and reports whether it had. Each has 1 to 4096
// bytes, or is nil for a key that does not exist, so a nil value deletes the key. The options are [Mode] and [TTL].
// Without a [Mode], an existing key keeps its own, and from edition 0.5 on a new key is [Durable]. From that edition
// on, a write without a response is repeated as by [PendingWriteError.Retry].
func (c *Client) CompareAndSet(ctx context.Context, key string, expected, value []byte, options ...SetOption) (bool, error) {
	for _, v := range [][]byte{expected, value} {
		if v != nil && (len(v) == 0 || len(v) > wire.MaxInlinePut) {
			return false, badConditionalValue(v)
		}
	}
	u := &wirepb.KeyUpdate{Key: raw(key), Expected: expected, Value: value}
	if err := c.prepare(ctx, u, options); err != nil {
		return false, err
	}
	answer, err := c.applyOnce(ctx, u)
	return answer.GetApplied(), err
}

// SetIfAbsent creates a key with a value of 1 to 4096 bytes, and reports whether this call did. Unlike a write with
// [IfAbsent], it never tells the winner that it has lost, even after a restart of the daemon.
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

// prepare checks an update, and gives it its mode and time to live.
func (c *Client) prepare(ctx context.Context, u *wirepb.KeyUpdate, options []SetOption) error {
	if err := yr.CheckKey(u.GetKey()); err != nil {
		return err
	}
	chosen := settingOf(options)
	switch rule := edition.DurableUpdates; {
	case chosen.hasMode:
	case c.session.Edition().Has(rule):
		chosen.Mode, u.ModeIsDefault = Durable, true
	case c.session.ReportOldRule(rule):
		slog.WarnContext(ctx, "yr: "+rule.Notice())
	}
	set, err := c.checked(chosen)
	if err != nil {
		return err
	}
	if set != (wire.KeySet{Mode: set.Mode, TTL: set.TTL, Consistency: yr.Causal}) {
		return yr.E("update", yr.ParamInvalid, "an option does not apply to it; give only Mode and TTL")
	}
	u.Mode, u.TtlSeconds = uint32(set.Mode), set.TTL
	return nil
}

// mayPass reports whether an update's failure can end by itself, so that a later attempt may succeed.
func mayPass(err error) bool {
	return errors.Is(err, ErrOutcomeUnknown) || errors.Is(err, ErrUnavailable)
}

// newBackoff returns the pauses between attempts at an update.
func newBackoff() *retry.Backoff {
	return &retry.Backoff{Min: 2 * time.Millisecond, Max: 100 * time.Millisecond}
}

// update sends a request at most once.
func (c *Client) update(ctx context.Context, u *wirepb.KeyUpdate) (*wirepb.KeyAnswer, error) {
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
