package yr

// What a program can add to the encoding of its values, and which encoding its edition chooses.

import (
	"fmt"
	"reflect"
	"sync"

	"yr/pkg/edition"
	"yr/pkg/portable"
)

// RegisterType lets a T or a *T arrive in an interface, such as an any, also inside slices and maps. Call it before
// [Register] and [Main]. Types without a name of their own, time.Time, time.Duration, big.Int and url.URL are known.
func RegisterType[T any]() { portable.RegisterType(reflect.TypeFor[T]()) }

// RegisterCodec makes every T travel as a W, in calls, objects and saved state, and also to other languages. It includes
// [RegisterType]. Call it before [Register] and [Main].
//
//	yr.RegisterCodec(func(m Money) (string, error) { return m.String(), nil }, ParseMoney)
func RegisterCodec[T, W any](encode func(T) (W, error), decode func(W) (T, error)) {
	portable.RegisterCodec(encode, decode)
}

func init() {
	RegisterType[Instance]()
	RegisterCodec(describeError, rebuildError)
}

// errorValue is how a field or an element of the type error travels.
type errorValue struct {
	Type    string `yr:"type"`
	Message string `yr:"message"`
}

func describeError(err error) (errorValue, error) {
	if arrived, ok := err.(*arrivedError); ok { //nolint:errorlint // a wrapper has another text
		return arrived.errorValue, nil
	}
	return errorValue{fmt.Sprintf("%T", err), fmt.Sprint(err)}, nil
}

func rebuildError(value errorValue) (error, error) { return &arrivedError{value}, nil }

// arrivedError has the text of an error inside a value. errors.As finds an [Exception] with its type.
type arrivedError struct{ errorValue }

func (e *arrivedError) Error() string { return e.Message }

func (e *arrivedError) Unwrap() error { return &Exception{Class: e.Type, Message: e.Message} }

// useProgramValues is for every client but the daemon's own, whose values are plain.
func (c *Client) useProgramValues() {
	c.reader.ReadsPickles, c.reader.OnLoss = true, c.session.CheckLoss
	c.reader.Mode = portable.Exact
	if !c.session.Edition().Has(edition.GoValues) {
		c.reader.Mode = portable.Compatible
		c.reader.OnConversion = sync.OnceFunc(func() { c.session.ReportOldRule(edition.GoValues) })
	}
}

// stateWriter finds a loss when the state is saved, because a failure to load it would come too late.
func (c *Client) stateWriter() portable.Writer {
	return portable.Writer{Mode: c.reader.Mode, OnLoss: c.session.CheckLoss}
}
