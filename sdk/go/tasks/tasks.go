// Package tasks starts, awaits, signals and cancels durable tasks, which are defined and deployed in Python.
//
//	order := tasks.Find[Receipt](client, "shop", "order")
//	run, err := order.With(tasks.Options{Key: "order-7"}).Start(ctx, Cart{Items: items})
//	err = run.Send(ctx, "approved", true)
//	receipt, err := run.Result(ctx)
//
// Values are those of encoding/json. While the cluster is unreachable, a request is repeated for up to a minute, and
// takes effect once. The end of a context ends only the request, and never the task.
package tasks

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"time"

	"yr/pkg/yr"
	"yr/sdk/go/internal/jsonapi"
)

// Errors for errors.Is.
const (
	ErrNotFound = yr.ObjectNotFound // there is no such project, function or task
	ErrConflict = yr.KeyExists      // the task has ended, or its project is being deleted
)

// responseTimeout bounds one try, so that a paused master does not hold a request forever.
const responseTimeout = 45 * time.Second

// Client is a *yr.Client.
type Client = jsonapi.Client

// Options apply to the starts of a Task.
type Options struct {
	Key      string        // a further start with this key returns the first task, as long as that is retained
	Group    string        // the group for the function's limits
	Priority int           // as in Python's options
	Delay    time.Duration // before the first attempt
}

// Task is a deployed function whose result is an R. Goroutines may share it.
type Task[R any] struct {
	client        Client
	project, name string
	options       Options
}

// Find names a function. Each start looks up its latest version. An empty project is the tenant's own.
func Find[R any](client Client, project, name string) Task[R] {
	return Task[R]{client: client, project: project, name: name}
}

// With returns the same function with other options.
func (t Task[R]) With(options Options) Task[R] {
	t.options = options
	return t
}

// Start returns when the task is stored. After an error the task may exist, so start it again only with a key.
func (t Task[R]) Start(ctx context.Context, args ...any) (Run[R], error) {
	op := "start task " + t.name
	input, err := jsonapi.Encode(t.client, op, []any{append([]any{}, args...), struct{}{}})
	if err != nil {
		return Run[R]{}, err
	}
	var function struct {
		Queue uint32 `json:"queue"`
	}
	lookup := "/functions?" + url.Values{"project": {t.project}, "name": {t.name}}.Encode()
	if err := request(ctx, t.client, op, lookup, nil, &function); err != nil {
		return Run[R]{}, err
	}
	var ids [1]string
	err = request(ctx, t.client, op, "", fields{
		"queue": function.Queue, "inputs": [][]byte{input}, "request": rand.Text(),
		"key": t.options.Key, "group": t.options.Group, "priority": t.options.Priority, "delay": t.options.Delay.Seconds(),
	}, &ids)
	return Attach[R](t.client, ids[0]), err
}

// fields are the body of a POST. Nil makes the request a GET.
type fields map[string]any

// request repeats a request through an outage. It marks the repetitions, which the master then checks for duplicates.
func request(ctx context.Context, c Client, op, path string, body fields, into any) error {
	return jsonapi.Repeat(ctx, isRepeatable, func() error {
		err := requestOnce(ctx, c, op, path, body, into)
		if body != nil {
			body["again"] = true
		}
		return err
	})
}

func isRepeatable(err error) bool {
	return jsonapi.IsOutage(err) || errors.Is(err, yr.DeadlineExceeded)
}

func requestOnce(ctx context.Context, c Client, op, path string, body fields, into any) (err error) {
	ctx, cancel := context.WithTimeout(ctx, responseTimeout)
	defer cancel()
	method, text := http.MethodGet, []byte(nil)
	if body != nil {
		method = http.MethodPost
		if text, err = json.Marshal(body); err != nil {
			return yr.Wrap(op, yr.ParamInvalid, err)
		}
	}
	response, err := jsonapi.Do(ctx, c, op, method, "/yr/v1/tasks"+path, text)
	if err != nil || into == nil {
		return err
	}
	return yr.Wrap(op, yr.Deserialization, json.Unmarshal(response, into))
}
