// Package jsonapi sends the JSON requests of the clients of tasks and actors, and repeats those that are safe to repeat.
package jsonapi

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"reflect"
	"slices"
	"time"

	"yr/pkg/edition"
	"yr/pkg/portable"
	"yr/pkg/retry"
	"yr/pkg/yr"
	"yr/sdk/go/session"
)

// retryFor is longer than it takes to restart a daemon or to replace a master.
const retryFor = time.Minute

// Client is a *yr.Client.
type Client interface {
	Session() *session.Session
}

// Do sends one request and returns the body of its response. An error of the API keeps its code.
func Do(ctx context.Context, c Client, op, method, path string, body []byte) ([]byte, error) {
	response, err := c.Session().HTTP(ctx, method, path, http.Header{"Content-Type": {"application/json"}}, body)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	switch {
	case err != nil && ctx.Err() != nil:
		return nil, session.Ended(ctx)
	case err != nil:
		return nil, yr.Wrap(op, yr.Communication, err)
	case response.StatusCode == http.StatusOK:
		return text, nil
	}
	var failure struct {
		Code    yr.Code `json:"code"`
		Message string  `json:"message"`
	}
	if json.Unmarshal(text, &failure) != nil || failure.Code == yr.OK {
		return nil, yr.E(op, yr.Internal, "the node answered %s: %.200s", response.Status, text)
	}
	return nil, yr.E(op, failure.Code, "%s", failure.Message)
}

// IsOutage reports whether the cluster could not be reached, or stopped during a request.
func IsOutage(err error) bool {
	outages := []yr.Code{yr.Communication, yr.InitConnection, yr.Finalized, yr.Interrupted}
	return slices.Contains(outages, yr.CodeOf(err)) && !errors.Is(err, session.ErrClosed)
}

// Repeat calls try until its error is not repeatable, for up to a minute after the first failure.
func Repeat(ctx context.Context, repeatable func(error) bool, try func() error) error {
	backoff := retry.Backoff{Min: 10 * time.Millisecond, Max: 500 * time.Millisecond}
	err := try()
	for deadline := time.Now().Add(retryFor); err != nil && repeatable(err) && time.Now().Before(deadline); {
		if !backoff.Sleep(ctx) {
			return session.Ended(ctx)
		}
		err = try()
	}
	return err
}

// Encode returns the JSON of a program's value, in the form that the client's edition gives to Python.
func Encode(c Client, op string, value any) ([]byte, error) {
	text, err := json.Marshal(value)
	if err != nil {
		return nil, yr.Wrap(op, yr.ParamInvalid, err)
	}
	var a adapter
	tree, err := a.adapt(parse(text), reflect.ValueOf(value))
	switch s := c.Session(); {
	case !a.hasChanged && err == nil:
	case !s.Edition().Has(edition.GoDurations):
		s.ReportOldRule(edition.GoDurations)
		if a.hasDuration {
			s.WarnOnce(edition.GoDurations, "a time.Duration was sent as nanoseconds, which a timedelta reads as seconds")
		}
	case err != nil:
		return nil, yr.Wrap(op, yr.ParamInvalid, err)
	default:
		return json.Marshal(tree)
	}
	return text, nil
}

// Decode reads a result. Unlike json.Unmarshal, it refuses unknown fields, and null for a type that has no nil.
// For such a null inside the result, the client's edition decides.
func Decode[R any](c Client, op string, text []byte) (R, error) {
	var result, zero R
	wanted := reflect.TypeFor[R]()
	if text = bytes.TrimSpace(text); len(text) == 0 || string(text) == "null" {
		if portable.HoldsNone(wanted) {
			return zero, nil
		}
		return zero, yr.E(op, yr.Deserialization, "the result is None, which is no %s; ask for a pointer", wanted)
	}
	if c.Session().Edition().Has(edition.GoDurations) {
		var a adapter
		tree, err := a.readDurations(parse(text), wanted)
		if err != nil {
			return zero, yr.E(op, yr.Deserialization, "the result %.200s is no %s: %v", text, wanted, err)
		}
		if a.hasChanged {
			text, _ = json.Marshal(tree)
		}
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	decoder.UseNumber()
	if err := decoder.Decode(&result); err != nil {
		return zero, yr.E(op, yr.Deserialization, "the result %.200s is no %s: %v", text, wanted, err)
	}
	if bytes.Contains(text, []byte("null")) {
		if err := checkNulls(parse(text), wanted, portable.Loss{}, c.Session().CheckLoss); err != nil {
			return zero, yr.Wrap(op, yr.Deserialization, err)
		}
	}
	return result, nil
}
