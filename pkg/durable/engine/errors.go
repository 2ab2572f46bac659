package engine

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"yr/pkg/durable"
	"yr/pkg/space"
	"yr/pkg/yr"
)

// errForgotten: a request may be a retry of one whose answer is remembered no more.
var errForgotten = &yr.Error{Op: "records", Code: yr.Communication, Msg: "too many requests were answered since", Err: durable.ErrUnknown}

// NotLeaderError is the ErrNotLeader that says who leads; Leader is "" if nobody is known to.
type NotLeaderError struct{ Leader string }

func (e *NotLeaderError) Error() string {
	if e.Leader == "" {
		return "records: this voter does not lead and knows no leader; nothing was done"
	}
	return fmt.Sprintf("records: this voter does not lead, %s does; nothing was done", e.Leader)
}

// Unwrap makes it an ErrNotLeader, with its public code.
func (e *NotLeaderError) Unwrap() error { return durable.ErrNotLeader }

// detail is a sentinel with what is special about this case.
func detail(sentinel *yr.Error, format string, args ...any) error {
	return &yr.Error{Op: sentinel.Op, Code: sentinel.Code, Msg: fmt.Sprintf(format, args...), Err: sentinel}
}

func limit(format string, args ...any) error { return detail(durable.ErrLimit, format, args...) }

// refused is the error of a request that was given up before anything was done.
func refused(ctx context.Context) error {
	code := yr.DeadlineExceeded
	if errors.Is(ctx.Err(), context.Canceled) {
		code = yr.Interrupted
	}
	return &yr.Error{Op: "records", Code: code, Msg: "given up before anything was done", Err: errors.Join(durable.ErrUnavailable, ctx.Err())}
}

// diskError gives a failure of the disk its public code.
func diskError(op string, err error) error {
	code := yr.DiskFailed
	if space.IsExhausted(err) {
		code = yr.DiskFull
	}
	return &yr.Error{Op: op, Code: code, Err: err}
}

func missing(err error) bool { return errors.Is(err, fs.ErrNotExist) }
