package yr

// What a program can add to the encoding of its values, and which encoding its edition chooses.

import (
	"encoding/json"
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
	Report  []byte `json:"-"` // an errorReport as JSON, which only Go gets
}

func describeError(err error) (errorValue, error) {
	if arrived, ok := err.(*arrivedError); ok { //nolint:errorlint // a wrapper has another text
		return arrived.errorValue, nil
	}
	report, failure := json.Marshal(reportOf(err))
	return errorValue{fmt.Sprintf("%T", err), fmt.Sprint(err), report}, failure
}

// rebuildError returns a registered variable itself, and a value of a registered type as that type.
func rebuildError(value errorValue) (error, error) {
	arrived := &arrivedError{value, &Exception{Class: value.Type, Message: value.Message}}
	if len(value.Report) == 0 {
		return arrived, nil
	}
	if err := json.Unmarshal(value.Report, &arrived.exception.report); err != nil {
		return nil, err
	}
	rebuilt := arrived.exception.Unwrap()
	if _, isStandIn := rebuilt.(*arrivedNode); rebuilt == nil || isStandIn || fmt.Sprint(rebuilt) != value.Message { //nolint:errorlint // the root
		return arrived, nil
	}
	return rebuilt, nil
}

// arrivedError stands for an error inside a value. errors.Is and errors.As answer as for one that a function has
// returned, and also find an [Exception] with its type.
type arrivedError struct {
	errorValue
	exception *Exception
}

func (e *arrivedError) Error() string { return e.Message }

func (e *arrivedError) Unwrap() error { return e.exception }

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
