package yr

// Typed calls of functions and methods that return only an error. They are those of typed.go, with an empty result.

import "context"

// Proc0 is [Proc1] for no argument.
func Proc0(
	client *Client, f func(context.Context) error, options ...InvokeOptions,
) Remote0[struct{}] {
	return Remote0[struct{}]{functionCallee[struct{}](client, f, options)}
}

// Proc1 is [Func1] for a function that returns only an error.
//
//	err := yr.Proc1(client, Export).Call(ctx, name).Wait(ctx)
func Proc1[A any](
	client *Client, f func(context.Context, A) error, options ...InvokeOptions,
) Remote1[A, struct{}] {
	return Remote1[A, struct{}]{functionCallee[struct{}](client, f, options)}
}

// Proc2 is [Proc1] for two arguments.
func Proc2[A, B any](
	client *Client, f func(context.Context, A, B) error, options ...InvokeOptions,
) Remote2[A, B, struct{}] {
	return Remote2[A, B, struct{}]{functionCallee[struct{}](client, f, options)}
}

// Proc3 is [Proc1] for three arguments.
func Proc3[A, B, C any](
	client *Client, f func(context.Context, A, B, C) error, options ...InvokeOptions,
) Remote3[A, B, C, struct{}] {
	return Remote3[A, B, C, struct{}]{functionCallee[struct{}](client, f, options)}
}

// MethodProc0 is [MethodProc1] for no argument.
func MethodProc0[T any](h Handle[T], m func(*T, context.Context) error) Remote0[struct{}] {
	return Remote0[struct{}]{methodCallee[struct{}](h.Instance, m)}
}

// MethodProc1 is [Method1] for a method that returns only an error.
func MethodProc1[T, A any](h Handle[T], m func(*T, context.Context, A) error) Remote1[A, struct{}] {
	return Remote1[A, struct{}]{methodCallee[struct{}](h.Instance, m)}
}

// MethodProc2 is [MethodProc1] for two arguments.
func MethodProc2[T, A, B any](h Handle[T], m func(*T, context.Context, A, B) error) Remote2[A, B, struct{}] {
	return Remote2[A, B, struct{}]{methodCallee[struct{}](h.Instance, m)}
}

// MethodProc3 is [MethodProc1] for three arguments.
func MethodProc3[T, A, B, C any](h Handle[T], m func(*T, context.Context, A, B, C) error) Remote3[A, B, C, struct{}] {
	return Remote3[A, B, C, struct{}]{methodCallee[struct{}](h.Instance, m)}
}
