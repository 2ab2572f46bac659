package yr

// Calls of the program's own functions, whose arguments and results the compiler checks. Go has no variadic type
// parameters, so the digit in a name is the number of arguments. More than three go into a struct.

import (
	"context"
	"reflect"
	"strings"

	core "yr/pkg/yr"
)

// Func0 is [Func1] for no argument.
func Func0[R any](
	client *Client, f func(context.Context) (R, error), options ...InvokeOptions,
) Remote0[R] {
	return Remote0[R]{functionCallee[R](client, f, options)}
}

// Func1 returns a registered function for calls in workers. It takes at most one set of options.
//
//	square := yr.Func1(client, Square)
//	nine, err := square.Call(ctx, 3).Get(ctx)
func Func1[A, R any](
	client *Client, f func(context.Context, A) (R, error), options ...InvokeOptions,
) Remote1[A, R] {
	return Remote1[A, R]{functionCallee[R](client, f, options)}
}

// Func2 is [Func1] for two arguments.
func Func2[A, B, R any](
	client *Client, f func(context.Context, A, B) (R, error), options ...InvokeOptions,
) Remote2[A, B, R] {
	return Remote2[A, B, R]{functionCallee[R](client, f, options)}
}

// Func3 is [Func1] for three arguments.
func Func3[A, B, C, R any](
	client *Client, f func(context.Context, A, B, C) (R, error), options ...InvokeOptions,
) Remote3[A, B, C, R] {
	return Remote3[A, B, C, R]{functionCallee[R](client, f, options)}
}

// Create0 is [Create1] for no argument.
func Create0[T any](
	ctx context.Context, client *Client, f func(context.Context) (*T, error), options ...InvokeOptions,
) (Handle[T], error) {
	return create[T](ctx, client, f, options)
}

// Create1 makes an instance with a registered constructor. See [Class.Create].
func Create1[A, T any](
	ctx context.Context, client *Client, f func(context.Context, A) (*T, error), a A, options ...InvokeOptions,
) (Handle[T], error) {
	return create[T](ctx, client, f, options, a)
}

// Create2 is [Create1] for two arguments.
func Create2[A, B, T any](
	ctx context.Context, client *Client, f func(context.Context, A, B) (*T, error), a A, b B, options ...InvokeOptions,
) (Handle[T], error) {
	return create[T](ctx, client, f, options, a, b)
}

// Create3 is [Create1] for three arguments.
func Create3[A, B, C, T any](
	ctx context.Context, client *Client, f func(context.Context, A, B, C) (*T, error), a A, b B, c C, options ...InvokeOptions,
) (Handle[T], error) {
	return create[T](ctx, client, f, options, a, b, c)
}

// Method0 is [Method1] for no argument.
func Method0[T, R any](h Handle[T], m func(*T, context.Context) (R, error)) Remote0[R] {
	return Remote0[R]{methodCallee[R](h.Instance, m)}
}

// Method1 returns a method of an instance for calls.
//
//	add := yr.Method1(counter, (*Counter).Add)
func Method1[T, A, R any](h Handle[T], m func(*T, context.Context, A) (R, error)) Remote1[A, R] {
	return Remote1[A, R]{methodCallee[R](h.Instance, m)}
}

// Method2 is [Method1] for two arguments.
func Method2[T, A, B, R any](h Handle[T], m func(*T, context.Context, A, B) (R, error)) Remote2[A, B, R] {
	return Remote2[A, B, R]{methodCallee[R](h.Instance, m)}
}

// Method3 is [Method1] for three arguments.
func Method3[T, A, B, C, R any](h Handle[T], m func(*T, context.Context, A, B, C) (R, error)) Remote3[A, B, C, R] {
	return Remote3[A, B, C, R]{methodCallee[R](h.Instance, m)}
}

// Remote0 is a function or a method with no argument.
type Remote0[R any] struct{ callee[R] }

// Call starts a call, as [Function.Call] does.
func (r Remote0[R]) Call(ctx context.Context) Future[R] { return r.call(ctx) }

// Remote1 is a function or a method with one argument.
type Remote1[A, R any] struct{ callee[R] }

// Call starts a call, as [Function.Call] does.
func (r Remote1[A, R]) Call(ctx context.Context, a A) Future[R] { return r.call(ctx, a) }

// CallWith is like Call, and takes futures. The call runs when they are ready.
func (r Remote1[A, R]) CallWith(ctx context.Context, a Arg[A]) Future[R] {
	return r.call(ctx, a.argument(nil))
}

// Remote2 is a function or a method with two arguments.
type Remote2[A, B, R any] struct{ callee[R] }

// Call starts a call, as [Function.Call] does.
func (r Remote2[A, B, R]) Call(ctx context.Context, a A, b B) Future[R] { return r.call(ctx, a, b) }

// CallWith is like Call, and takes futures. The call runs when they are ready.
func (r Remote2[A, B, R]) CallWith(ctx context.Context, a Arg[A], b Arg[B]) Future[R] {
	return r.call(ctx, a.argument(nil), b.argument(nil))
}

// Remote3 is a function or a method with three arguments.
type Remote3[A, B, C, R any] struct{ callee[R] }

// Call starts a call, as [Function.Call] does.
func (r Remote3[A, B, C, R]) Call(ctx context.Context, a A, b B, c C) Future[R] {
	return r.call(ctx, a, b, c)
}

// CallWith is like Call, and takes futures. The call runs when they are ready.
func (r Remote3[A, B, C, R]) CallWith(ctx context.Context, a Arg[A], b Arg[B], c Arg[C]) Future[R] {
	return r.call(ctx, a.argument(nil), b.argument(nil), c.argument(nil))
}

// callee has either a function, or an instance and a method.
type callee[R any] struct {
	c        *Client
	function *Function
	instance *Instance
	method   string
	err      error // of every call
}

// resolve finds a registered function, and the options for it.
func resolve(f any, options []InvokeOptions) (r *routine, chosen InvokeOptions, err error) {
	if len(options) > 1 {
		return nil, chosen, invalid("%d sets were given; pass at most one", len(options))
	}
	if len(options) == 1 {
		chosen = options[0]
	}
	if r, err = findRoutine("", qualified(routineName(f))); err != nil {
		return nil, chosen, err
	}
	return r, chosen, r.uncallable
}

func functionCallee[R any](c *Client, f any, options []InvokeOptions) callee[R] {
	r, chosen, err := resolve(f, options)
	if err != nil {
		return callee[R]{c: c, err: err}
	}
	return callee[R]{c: c, function: c.FunctionIn(Go, r.pkg, r.name).With(chosen), err: r.badResult}
}

func create[T any](ctx context.Context, c *Client, constructor any, options []InvokeOptions, args ...any) (Handle[T], error) {
	r, chosen, err := resolve(constructor, options)
	if err != nil {
		return Handle[T]{}, err
	}
	instance, err := c.ClassIn(Go, r.pkg, r.name).With(chosen).Create(ctx, args...)
	return Handle[T]{instance}, err
}

func methodCallee[R any](instance *Instance, m any) callee[R] {
	if instance == nil {
		return callee[R]{}
	}
	_, name := symbolOf(m)
	_, method, _ := strings.Cut(name, ").")
	if method == "" || strings.ContainsAny(method, ".-") {
		return callee[R]{c: instance.c, err: core.E(name, core.ParamInvalid, "it is no method; write one as (*Counter).Add")}
	}
	return callee[R]{c: instance.c, instance: instance, method: method}
}

// hot: once per call.
func (e *callee[R]) call(ctx context.Context, args ...any) Future[R] {
	switch {
	case e.c == nil: // a zero Remote, or a method of a zero Handle
		return Future[R]{}
	case reflect.TypeFor[R]().Kind() == reflect.Func:
		ref := newRef(e.c, failed("generator", core.E("get", core.ParamInvalid, "the function is a generator; read it with yr.Range")))
		ref.items.Store(e.items(ctx, args))
		return Future[R]{ref}
	case e.err != nil:
		return Future[R]{newRef(e.c, failed("call", e.err))}
	case e.instance != nil:
		return Future[R]{e.instance.Call(ctx, e.method, args...)}
	}
	return Future[R]{e.function.Call(ctx, args...)}
}

func (e *callee[R]) items(ctx context.Context, args []any) *Items {
	switch {
	case e.err != nil:
		return newItems(e.c, failed("call", e.err))
	case e.instance != nil:
		return e.instance.Items(ctx, e.method, args...)
	}
	return e.function.Items(ctx, args...)
}
