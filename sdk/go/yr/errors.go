package yr

import (
	"strings"

	core "yr/pkg/yr"
)

// Error is what every method returns when it fails: what was being done, a public code, what
// stood in the way and what to do.
type Error = core.Error

// Code is the public number of what went wrong. errors.Is finds it in an error.
type Code = core.Code

// CodeOf returns the code of an error; 0 for nil.
func CodeOf(err error) Code { return core.CodeOf(err) }

// The codes that programs look for. docs/errors.md has all of them.
const (
	ParamInvalid        = core.ParamInvalid        // an argument is malformed
	ResourceNotEnough   = core.ResourceNotEnough   // nothing is free now, but something could be
	InstanceNotFound    = core.InstanceNotFound    // nobody has that name or id
	InstanceDuplicated  = core.InstanceDuplicated  // somebody has that name
	ResourceConfigError = core.ResourceConfigError // no node can ever hold this
	InstanceExited      = core.InstanceExited      // the instance has ended
	FunctionNotFound    = core.FunctionNotFound    // no function is registered under this URN
	UserCodeLoad        = core.UserCodeLoad        // a function or class cannot be loaded in the worker
	UserException       = core.UserException       // the function raised; see Exception
	WorkerLost          = core.WorkerLost          // the worker died while it ran the call
	Communication       = core.Communication       // the daemon was lost with what was asked
	Deserialization     = core.Deserialization     // the value has no form in Go, or not that one
	StoreFull           = core.StoreFull           // shared memory is full
	Unavailable         = core.Unavailable         // only unreachable nodes have the key or its value; try again
	ObjectNotFound      = core.ObjectNotFound      // released, lost, or of another program
	Interrupted         = core.Interrupted         // the context was cancelled
	DeadlineExceeded    = core.DeadlineExceeded    // the context's deadline has passed
	Finalized           = core.Finalized           // the client is closed
)

// Exception is what a function raised; errors.As finds it.
type Exception struct {
	Class     string // "ValueError"; from Go the type of the error, or "panic"
	Message   string
	Traceback string // as its language prints it
}

func (e *Exception) Error() string {
	if e.Message == "" {
		return e.Class
	}
	return e.Class + ": " + e.Message
}

// exception reads what a worker says: a line with class and message, an empty one, the traceback.
// The message may have lines, and an empty one, itself.
func exception(text string) *Exception {
	said, traceback := text, ""
	if at := strings.Index(text, "\n\nTraceback "); at >= 0 {
		said, traceback = text[:at], text[at+2:]
	} else if at := strings.LastIndex(text, "\n\n"); at >= 0 {
		said, traceback = text[:at], text[at+2:]
	}
	class, message, _ := strings.Cut(said, ": ")
	return &Exception{Class: class, Message: message, Traceback: traceback}
}
