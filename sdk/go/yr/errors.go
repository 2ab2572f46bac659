package yr

import core "yr/pkg/yr"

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
