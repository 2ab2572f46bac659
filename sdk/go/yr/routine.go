package yr

// Calling a user's function by reflection.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"yr/pkg/portable"
	core "yr/pkg/yr"
)

var contextType, errorType = reflect.TypeFor[context.Context](), reflect.TypeFor[error]()

// routine is a function, a constructor, or a method that is bound to its instance.
type routine struct {
	pkg, name    string
	function     reflect.Value
	takesContext bool
	parameters   []reflect.Type // without the context
	result       reflect.Type   // nil: it returns no value
	returnsError bool
	isGenerator  bool

	uncallable error // what is wrong with its signature
	badResult  error // why its result cannot travel, which does not matter for a constructor
}

func newRoutine(pkg, name string, function reflect.Value) *routine {
	r := &routine{pkg: pkg, name: name, function: function, parameters: slices.Collect(function.Type().Ins())}
	if len(r.parameters) > 0 && r.parameters[0] == contextType {
		r.takesContext, r.parameters = true, r.parameters[1:]
	}
	for _, parameter := range r.parameters {
		r.uncallable = errors.Join(r.uncallable, portable.CheckType(parameter))
	}
	results := slices.Collect(function.Type().Outs())
	if last := len(results) - 1; last >= 0 && results[last] == errorType {
		r.returnsError, results = true, results[:last]
	}
	if len(results) > 1 || function.Type().IsVariadic() {
		r.uncallable = core.E(name, core.ParamInvalid, "it is variadic or returns several values; use a slice or a struct")
	}
	if len(results) == 1 {
		item := itemType(results[0])
		r.result, r.isGenerator = results[0], item != nil
		r.badResult = portable.CheckType(cmp.Or(item, r.result))
	}
	return r
}

// itemType returns T for an iter.Seq2[T, error], and otherwise nil.
func itemType(t reflect.Type) reflect.Type {
	if t.Kind() != reflect.Func || !t.CanSeq2() || t.In(0).In(1) != errorType {
		return nil
	}
	return t.In(0).In(0)
}

// call returns the routine's value, if it has one. The first of the arguments is the context.
//
// hot: once per call.
func (r *routine) call(arguments []reflect.Value) (value reflect.Value, err error) {
	if !r.takesContext {
		arguments = arguments[1:]
	}
	results := r.function.Call(arguments)
	if r.result != nil {
		value = results[0]
	}
	if r.returnsError {
		err = r.raised(results[len(results)-1])
	}
	return value, err
}

// raised turns an error that the routine has returned or yielded into an exception. Nil stays nil.
func (r *routine) raised(returned reflect.Value) error {
	if returned.IsNil() {
		return nil
	}
	err := returned.Interface().(error)
	traceback := "returned by " + qualified(r.pkg, r.name) + "\n" + causes(err)
	if detailed := fmt.Sprintf("%+v", err); detailed != err.Error() { // some packages record a stack in their errors
		traceback += detailed
	}
	return &Exception{Class: fmt.Sprintf("%T", err), Message: err.Error(), Traceback: traceback, report: reportOf(err)}
}
