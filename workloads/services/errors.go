package services

import (
	"fmt"
	"time"
)

// Kind is why a request has no answer of its handler. errors.Is and errors.As find it.
type Kind string

// The kinds that an instance reports, in the words that it uses.
const (
	LoadFailed  Kind = "load"
	InitFailed  Kind = "initializer"
	BadEvent    Kind = "event"
	Raised      Kind = "exception"
	BadResult   Kind = "result"
	LargeResult Kind = "size"
)

// The others.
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

// Failure is an error of a kind.
type Failure struct {
	Kind      Kind   `json:"kind"`
	Code      int    `json:"code"` // that the handler has chosen; 0: that of the kind
	Message   string `json:"message"`
	Traceback string `json:"traceback"` // for whoever runs the function, not for its caller

	RetryAfter time.Duration `json:"-"` // of an overloaded service
}

func (f *Failure) Error() string { return f.Message }
func (f *Failure) Unwrap() error { return f.Kind }

// Errorf makes an error of this kind.
func (k Kind) Errorf(format string, args ...any) error { return k.failure(format, args...) }

func (k Kind) failure(format string, args ...any) *Failure {
	return &Failure{Kind: k, Message: fmt.Sprintf(format, args...)}
}

var (
	errStopping   = Stopping.Errorf("the node is shutting down; ask another one")
	errCallerGone = CallerGone.Errorf("the caller has gone")
)
