package tasks

// A task that has been started.

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/url"

	"yr/pkg/yr"
	"yr/sdk/go/internal/jsonapi"
)

// State is where a task stands.
type State string

// The states of a task. The last four are final.
const (
	Waiting   State = "waiting"
	Running   State = "running"
	Succeeded State = "succeeded"
	Failed    State = "failed"
	Cancelled State = "cancelled"
	TimedOut  State = "timed_out"
)

const (
	pollSeconds = 10   // the longest wait that a master accepts
	pickleStart = 0x80 // the first byte of a pickle, and of no JSON
)

// Error is the result of a task that has ended without success. errors.As finds it.
type Error struct {
	ID     string
	State  State  // Failed, Cancelled or TimedOut
	Reason string // what the last attempt raised, if anything
}

func (e *Error) Error() string {
	return fmt.Sprintf("task %s has ended (%s): %s", e.ID, e.State, e.Reason)
}

// Unwrap gives the error its public code.
func (e *Error) Unwrap() error { return yr.UserException }

// Run is a started task whose result is an R. Goroutines may share it.
type Run[R any] struct {
	ID     string
	client Client
}

// Attach returns the task with an ID, which any program may have started.
func Attach[R any](client Client, id string) Run[R] { return Run[R]{ID: id, client: client} }

// Result waits until the task has ended. Unless it has succeeded, the error is an *Error.
func (r Run[R]) Result(ctx context.Context) (R, error) {
	op := "wait for task " + r.ID
	var zero R
	var ended []struct {
		State  State  `json:"state"`
		Output []byte `json:"output"`
		Error  string `json:"error"`
	}
	for len(ended) == 0 {
		if err := request(ctx, r.client, op, "/wait", fields{"ids": []string{r.ID}, "seconds": pollSeconds}, &ended); err != nil {
			return zero, err
		}
	}
	if ended[0].State != Succeeded {
		return zero, &Error{ID: r.ID, State: ended[0].State, Reason: ended[0].Error}
	}
	if bytes.HasPrefix(ended[0].Output, []byte{pickleStart}) {
		return zero, yr.E(op, yr.Deserialization, "Python has started this task, so only Python reads its result")
	}
	return jsonapi.Decode[R](r.client, op, ended[0].Output)
}

type view struct {
	Invocation struct {
		State     State `json:"state"`
		Cancelled int64 `json:"cancelled"` // when it was requested; 0: never
	} `json:"invocation"`
}

// State returns the present state.
func (r Run[R]) State(ctx context.Context) (State, error) {
	var v view
	err := request(ctx, r.client, "show task "+r.ID, r.path(), nil, &v)
	return v.Invocation.State, err
}

// Send stores an event, which the task takes with yr.tasks.wait_for. If the task has ended, it returns ErrConflict.
func (r Run[R]) Send(ctx context.Context, event string, value any) error {
	return r.SendOnce(ctx, event, "", value)
}

// SendOnce is like Send, but does nothing if an event with this name and key was sent before.
func (r Run[R]) SendOnce(ctx context.Context, event, key string, value any) error {
	op := "send to task " + r.ID
	text, err := jsonapi.Encode(r.client, op, value)
	if err != nil {
		return err
	}
	body := fields{"name": event, "key": key, "value": text, "request": rand.Text()}
	return request(ctx, r.client, op, r.path()+"/events", body, nil)
}

// Cancel asks the task to stop and to undo its steps. It does nothing if the task has ended or is already canceled.
func (r Run[R]) Cancel(ctx context.Context) error {
	op := "cancel task " + r.ID
	err := jsonapi.Repeat(ctx, isRepeatable, func() error {
		// A second request would abandon the undo calls, so each try looks first.
		var v view
		if err := requestOnce(ctx, r.client, op, r.path(), nil, &v); err != nil || v.Invocation.Cancelled != 0 {
			return err
		}
		return requestOnce(ctx, r.client, op, r.path()+"/cancel", fields{}, nil)
	})
	if errors.Is(err, ErrConflict) {
		return nil
	}
	return err
}

func (r Run[R]) path() string { return "/" + url.PathEscape(r.ID) }
