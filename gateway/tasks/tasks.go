// Package tasks is the front door of yr.tasks and `yr tasks`. It answers in MessagePack if it is asked in that, else in JSON.
package tasks

import (
	"encoding/json"
	"net/http"
	"strconv"

	"yr/gateway/answer"
	"yr/gateway/tasks/shapes"
	"yr/gateway/tasks/way"
	"yr/pkg/portable"
	"yr/workloads/tasks"
)

const (
	// Path begins all routes. They bound their bodies themselves.
	Path = shapes.Path

	messagePack = "application/msgpack"
	maxBody     = tasks.MaxValue + 4<<20
)

// Register adds the routes.
func Register(mux *http.ServeMux, to *way.Way) {
	// A worker asks this of its own daemon, and ends after so many seconds without an answer. 0: it need not.
	mux.HandleFunc("GET "+Path+"/pulse", func(w http.ResponseWriter, r *http.Request) {
		_ = write(w, way.Request{Request: r}, to.Pulse().Seconds())
	})
	for pattern, f := range map[string]func(way.Request) (any, error){
		"GET " + Path:                   list,
		"POST " + Path:                  with(start),
		"POST " + Path + "/wait":        with(wait),
		"GET " + Path + "/{id}":         show,
		"POST " + Path + "/{id}/cancel": cancel,
		"POST " + Path + "/{id}/retry":  retry,
		"POST " + Path + "/{id}/events": with(send),
		"GET " + Path + "/{id}/events":  event,
		"GET " + Path + "/{id}/steps":   steps,
		"GET " + Path + "/{id}/log":     log,
		"GET " + Path + "/{id}/step":    step,
		"GET " + Path + "/functions":    find,
		"POST " + Path + "/functions":   with(declare),
		"GET " + Path + "/values":       getValue,
		"POST " + Path + "/values":      with(putValue),
		"POST " + Path + "/news":        with(report),
		"GET " + Path + "/projects":     projects,
		"PATCH " + Path + "/projects":   with(retain),
		"DELETE " + Path + "/projects":  deleteProject,
	} {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			markPlain(r)
			err := to.Serve(w, r, maxBody, func(r way.Request) error {
				if err := checkTasks(r, idOf(r)); err != nil {
					return err
				}
				v, err := f(r)
				if err != nil {
					return err
				}
				return write(w, r, v)
			})
			if err != nil {
				answer.Fail(w, err)
			}
		})
	}
}

func packed(r way.Request) bool { return r.Header.Get("Content-Type") == messagePack }

// with gives a route its body.
func with[T any](f func(way.Request, T) (any, error)) func(way.Request) (any, error) {
	return func(r way.Request) (_ any, err error) {
		var body T
		if packed(r) {
			err = portable.Decode(r.Body, &body, nil)
		} else {
			err = json.Unmarshal(r.Body, &body)
		}
		if err != nil {
			return nil, tasks.Invalid("the request is not understood: %v", err)
		}
		return f(r, body)
	}
}

func write(w http.ResponseWriter, r way.Request, v any) error {
	if !packed(r) {
		answer.JSON(w, v)
		return nil
	}
	body, err := portable.Append(nil, v, nil)
	if err == nil {
		w.Header().Set("Content-Type", messagePack)
		w.Header().Set("Content-Length", strconv.Itoa(len(body)))
		_, _ = w.Write(body) // or the client has gone
	}
	return err
}

func idOf(r way.Request) tasks.ID { return tasks.ID(r.PathValue("id")) }
