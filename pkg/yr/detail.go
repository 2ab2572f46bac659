package yr

import "errors"

// Detail distinguishes failures that share a Code, so that SDKs do not have to read the message.
// The numbers are part of the wire format, which has 7 bits for them, and match yr_detail in the C interface.
type Detail uint8

// The details of failures.
const (
	NoDetail      Detail = 0 // also sent by nodes up to 0.1.0
	ProcessKilled Detail = 1 // a signal that the node did not send ended the worker
	ProcessExited Detail = 2 // the worker exited by itself
	GroupEnded    Detail = 3 // the instance ended with its group
	CallCanceled  Detail = 4
	CreateFailed  Detail = 5  // the instance could not be scheduled, started or constructed
	Retryable     Detail = 16 // from a worker: selective retries apply to this error
)

// With sets the error's detail and returns the error.
func (e *Error) With(detail Detail) *Error {
	e.Detail = detail
	return e
}

// DetailOf returns the first detail in the chain of err.
func DetailOf(err error) Detail {
	for e := (*Error)(nil); errors.As(err, &e); err = e.Err {
		if e.Detail != NoDetail {
			return e.Detail
		}
	}
	return NoDetail
}
