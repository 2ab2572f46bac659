package services

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Kind classifies why a request failed. It works with errors.Is and errors.As.
type Kind string

// Kinds that hosts report. The SDKs use the same strings.
const (
	LoadFailed  Kind = "load"
	InitFailed  Kind = "initializer"
	BadEvent    Kind = "event"
	Raised      Kind = "exception"
	BadResult   Kind = "result"
	LargeResult Kind = "size"
)

// Kinds that the daemon reports.
const (
	BadRequest     Kind = "bad request"
	BadResources   Kind = "bad resources"
	BadSession     Kind = "bad session"
	NoSession      Kind = "no such session"
	QueueFull      Kind = "queue full"
	AtMaxInstances Kind = "waited at the most instances"
	QueueTimeout   Kind = "waited"
	InitTimeout    Kind = "initializer timed out"
	Timeout        Kind = "timed out"
	Lost           Kind = "instance lost"
	CallerGone     Kind = "caller gone"
	Stopping       Kind = "node stopping"
)

func (k Kind) Error() string { return string(k) }

// Failure is an error with a Kind.
type Failure struct {
	Kind      Kind   `json:"kind"`
	Code      int    `json:"code"` // chosen by the handler; 0 means the default for Kind
	Message   string `json:"message"`
	Traceback string `json:"traceback"` // for the function's operator, not for its caller

	RetryAfter time.Duration `json:"-"` // set if the service is overloaded
}

func (f *Failure) Error() string { return f.Message }
func (f *Failure) Unwrap() error { return f.Kind }

// Errorf returns an error of this kind.
func (k Kind) Errorf(format string, args ...any) error { return k.failure(format, args...) }

func (k Kind) failure(format string, args ...any) *Failure {
	return &Failure{Kind: k, Message: fmt.Sprintf(format, args...)}
}

var (
	errStopping   = Stopping.Errorf("the node is shutting down; ask another one")
	errCallerGone = CallerGone.Errorf("the caller has gone")
)

// ErrShutdown is the cause with which a stopping node cancels its requests. Their callers still wait for a response.
var ErrShutdown = fmt.Errorf("the node is shutting down: %w", context.Canceled)

// Canceled returns the failure of a request whose context has ended.
func Canceled(ctx context.Context, mayHaveRun bool) error {
	switch {
	case !errors.Is(context.Cause(ctx), ErrShutdown):
		return errCallerGone
	case mayHaveRun:
		return Lost.Errorf("the node is shutting down, and the request may have run. Ask another node if that does no harm")
	}
	return errStopping
}
