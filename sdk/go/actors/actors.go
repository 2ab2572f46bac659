// Package actors calls virtual actors, whose classes are defined and registered in Python.
//
//	ada := actors.Named(client, "Account", "ada")
//	cents, err := actors.Call[int](ctx, ada.WithKey("payment-7"), "deposit", 500)
//
// Values are those of encoding/json. A call runs at most once. If the cluster is lost meanwhile, the error has the code
// yr.Communication and the call may have run. A call with a key is repeated instead, for up to a minute.
package actors

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"

	"yr/pkg/httpclient"
	"yr/pkg/yr"
	"yr/sdk/go/internal/jsonapi"
)

// Client is a *yr.Client.
type Client = jsonapi.Client

// Error says that a method has raised an exception, which leaves the state as it was. errors.As finds it.
type Error struct {
	cause error
}

// Error has the actor, the method, and Python's exception.
func (e *Error) Error() string { return e.cause.Error() }

func (e *Error) Unwrap() error { return e.cause }

// Actor is the address of an actor. Goroutines may share it.
type Actor struct {
	client           Client
	class, name, key string
}

// Named returns an actor of a class. The first call creates it.
func Named(client Client, class, name string) Actor {
	return Actor{client: client, class: class, name: name}
}

// WithKey returns the same actor for one call that takes effect once: for 7 days, a repetition gets the first result.
func (a Actor) WithKey(key string) Actor {
	a.key = key
	return a
}

// Call runs a method with positional arguments. Use struct{} as R for a method that returns None.
func Call[R any](ctx context.Context, a Actor, method string, args ...any) (R, error) {
	op := "call " + a.class + "/" + a.name + "." + method
	var zero R
	if a.class == "" || a.name == "" || method == "" {
		return zero, yr.E(op, yr.ParamInvalid, "the class, the name and the method must not be empty")
	}
	body, err := jsonapi.Encode(a.client, op, append([]any{}, args...))
	if err != nil {
		return zero, err
	}
	path := "/actors" + segment(a.class) + segment(a.name) + segment(method) + "?key=" + url.QueryEscape(a.key)
	var result []byte
	err = jsonapi.Repeat(ctx, a.mayRepeat, func() (err error) {
		result, err = jsonapi.Do(ctx, a.client, op, http.MethodPost, path, body)
		return err
	})
	switch {
	case err == nil:
		return jsonapi.Decode[R](a.client, op, result)
	case errors.Is(err, yr.UserException):
		return zero, &Error{err}
	case jsonapi.IsOutage(err) && ctx.Err() == nil:
		return zero, yr.E(op, yr.Communication, "the call may have run, so repeat it only if it had a key: %v", err)
	}
	return zero, err
}

func (a Actor) mayRepeat(err error) bool {
	_, notSent := errors.AsType[*httpclient.DialError](err)
	return jsonapi.IsOutage(err) && (notSent || a.key != "")
}

// segment also escapes dots, or the name ".." would change the path.
func segment(name string) string { return "/" + strings.ReplaceAll(url.PathEscape(name), ".", "%2E") }
