package tests

import (
	"context"
	"database/sql"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/url"
	"os"
	"strconv"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/sdk/go/datasystem"
	"yr/sdk/go/yr"
)

// All of these have the text "missing".
var (
	errNoUser, errNoOrder = errors.New("missing"), errors.New("missing")
	errNoCart, errNoItem  = missing(), missing() // on the heap; the first is registered
)

const errNoShelf, errNoAisle = shelfError(1), shelfError(2)

//go:noinline
func missing() error { return errors.New("missing") }

type shelfError int

func (shelfError) Error() string { return "missing" }

type QuotaError struct {
	Limit int
	Cause error
}

func (e *QuotaError) Error() string { return fmt.Sprint("over ", e.Limit) }
func (e *QuotaError) Unwrap() error { return e.Cause }

// goneError is not registered, and has an Is method.
type goneError struct{ paths []string }

func (goneError) Error() string        { return "gone" }
func (goneError) Is(target error) bool { return target == fs.ErrNotExist }

func registerErrors() {
	yr.RegisterError("tests.errNoCart", errNoCart)
	yr.RegisterErrorType[*QuotaError]()
}

// raisers return the same errors in a test and in a worker.
var raisers = map[string]func(context.Context, *yr.Client) error{
	"variable":   func(context.Context, *yr.Client) error { return fmt.Errorf("order 7: %w", errNoOrder) },
	"equal text": func(context.Context, *yr.Client) error { return missing() },
	"registered": func(context.Context, *yr.Client) error { return errNoCart },
	"constant":   func(context.Context, *yr.Client) error { return errNoShelf },
	"joined":     func(context.Context, *yr.Client) error { return errors.Join(io.EOF, sql.ErrNoRows, csv.ErrQuote) },
	"Is method":  func(context.Context, *yr.Client) error { return goneError{[]string{"a"}} },
	"own type": func(context.Context, *yr.Client) error {
		return fmt.Errorf("upload: %w", &QuotaError{5, &QuotaError{6, errNoUser}})
	},
	"timeout": func(context.Context, *yr.Client) error {
		return &url.Error{Op: "Get", URL: "/", Err: context.DeadlineExceeded}
	},
	"file": func(context.Context, *yr.Client) error {
		_, err := os.Open("/no/such/file")
		return err
	},
	"number": func(context.Context, *yr.Client) error {
		_, err := strconv.Atoi("x")
		return err
	},
	"instance": func(ctx context.Context, c *yr.Client) error {
		_, err := c.Instance(ctx, "nobody")
		return err
	},
	"key": func(ctx context.Context, c *yr.Client) error {
		_, err := c.Data().Get(ctx, "nothing")
		return err
	},
}

// Raise returns a raiser's error through a number of further calls.
func Raise(ctx context.Context, name string, further int) error {
	if further > 0 {
		return fmt.Errorf("passed on: %w", yr.Proc2(yr.FromContext(ctx), Raise).Call(ctx, name, further-1).Wait(ctx))
	}
	if name == "heap" {
		return errNoItem
	}
	return raisers[name](ctx, yr.FromContext(ctx))
}

// Outcome has an error in a field.
type Outcome struct{ Err error }

// Report returns a raiser's error inside its result.
func Report(ctx context.Context, name string) (Outcome, error) {
	return Outcome{raisers[name](ctx, yr.FromContext(ctx))}, nil
}

func found[T error](err error) string {
	value, ok := errors.AsType[T](err)
	if !ok {
		return "nothing"
	}
	return fmt.Sprintf("%T %v", value, value)
}

// answers has all that a program can ask about an error.
func answers(err error) (all []string) {
	for i, target := range []error{
		errNoUser, errNoOrder, errNoCart, errNoItem, errNoShelf, errNoAisle, io.EOF, io.ErrUnexpectedEOF, sql.ErrNoRows,
		csv.ErrQuote, csv.ErrBareQuote, fs.ErrNotExist, fs.ErrPermission, syscall.ENOENT, syscall.EPERM, strconv.ErrSyntax,
		context.DeadlineExceeded, context.Canceled, yr.InstanceNotFound, yr.WorkerLost, datasystem.ErrNotFound, goneError{},
	} {
		if errors.Is(err, target) {
			all = append(all, fmt.Sprint("is ", i, target))
		}
	}
	timeout, ok := errors.AsType[net.Error](err)
	return append(all, found[*QuotaError](err), found[*fs.PathError](err), found[syscall.Errno](err),
		found[*strconv.NumError](err), found[*url.Error](err), fmt.Sprint(ok && timeout.Timeout()))
}

func TestErrorsAnswerAsTheyDoLocally(t *testing.T) {
	ctx, client := open(t, yr.Options{Socket: start(t).Session.Socket})
	raise := yr.Proc2(client, Raise)
	for name, raiser := range raisers {
		for further := range 2 {
			remote := raise.Call(ctx, name, further).Wait(ctx)
			require.Equal(t, answers(raiser(ctx, client)), answers(remote), "%s through %d calls: %v", name, further, remote)
			require.Equal(t, yr.UserException, yr.CodeOf(remote))
		}
		outcome, err := yr.Func1(client, Report).Call(ctx, name).Get(ctx)
		require.NoError(t, err)
		require.Equal(t, answers(raiser(ctx, client)), answers(outcome.Err), "%s in a field", name)
	}
	require.NotErrorIs(t, raise.Call(ctx, "heap", 0).Wait(ctx), errNoItem)
	require.Panics(t, func() { yr.RegisterError("late", errNoItem) })
}

func TestAnOldEditionComparesTextsAsALastResort(t *testing.T) {
	ctx, client := open(t, yr.Options{Socket: start(t).Session.Socket, Edition: "0.5"})
	raise := yr.Proc2(client, Raise)
	require.ErrorIs(t, raise.Call(ctx, "heap", 0).Wait(ctx), errNoItem)
	require.ErrorIs(t, raise.Call(ctx, "variable", 0).Wait(ctx), errNoOrder)
	require.NotErrorIs(t, raise.Call(ctx, "variable", 0).Wait(ctx), errNoUser)
}
