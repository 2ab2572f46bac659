// Package tasks serves yr.tasks and `yr tasks`, and forwards each request to the master that owns its project. Responses are
// MessagePack if the request is, and JSON otherwise.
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
	// Path is the prefix of all routes. They limit the size of their own bodies.
	Path = shapes.Path

	messagePack = "application/msgpack"
	maxBody     = tasks.MaxValue + 4<<20
)

// Register adds the routes.
func Register(mux *http.ServeMux, to *way.Forwarder) {
	// A worker's heartbeat to its own daemon. The response is the number of seconds without a response after which the worker
	// must exit; 0 means never.
	mux.HandleFunc("GET "+Path+"/pulse", func(w http.ResponseWriter, r *http.Request) {
		_ = write(w, way.Request{Request: r}, to.HeartbeatTimeout().Seconds())
	})
	for pattern, one := range map[string]valueRoute{
		"GET " + Path:                        {list, byParameter("project"), mergePages},
		"POST " + Path:                       {withBody(start), byQueueInBody, nil},
		"POST " + Path + "/wait":             {withBody(wait), byFirstID, nil},
		"GET " + Path + "/{id}":              {show, byPath, nil},
		"POST " + Path + "/{id}/cancel":      {cancelTask, byPath, nil},
		"POST " + Path + "/{id}/retry":       {retryTask, byPath, nil},
		"POST " + Path + "/{id}/events":      {withBody(send), byPath, nil},
		"GET " + Path + "/{id}/events":       {event, byPath, nil},
		"GET " + Path + "/{id}/next-event":   {nextEvent, byPath, nil},
		"POST " + Path + "/{id}/pause":       {pause(true), byPath, nil},
		"POST " + Path + "/{id}/resume":      {pause(false), byPath, nil},
		"POST " + Path + "/functions/pause":  {pauseFunction(true), byQueueInBody, nil},
		"POST " + Path + "/functions/resume": {pauseFunction(false), byQueueInBody, nil},
		"POST " + Path + "/move":             {withBody(move), byFirstID, nil},
		"GET " + Path + "/{id}/steps":        {steps, byPath, nil},
		"GET " + Path + "/{id}/log":          {readLog, byPath, nil},
		"GET " + Path + "/{id}/step":         {step, byPath, nil},
		"GET " + Path + "/functions":         {find, byFunction, nil},
		"POST " + Path + "/functions":        {withBody(declare), byDeclaration, nil},
		"GET " + Path + "/values":            {getValue, byQueue, nil},
		"POST " + Path + "/values":           {withBody(putValue), byQueueInBody, nil},
		"POST " + Path + "/news":             {withBody(report), byUpdates, nil},
		"GET " + Path + "/projects":          {projects, byNothing, mergeProjects},
		"PATCH " + Path + "/projects":        {withBody(setRetention), byProject, nil},
		"DELETE " + Path + "/projects":       {deleteProject, byParameter("name"), nil},
	} {
		route := one.route()
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			markPlain(r)
			if err := to.Serve(w, r, maxBody, route); err != nil {
				answer.Fail(w, err)
			}
		})
	}
}

// valueRoute is a Route whose functions return values instead of writing responses.
type valueRoute struct {
	serve func(way.Request) (any, error)
	key   func(way.Request) way.ShardKey
	merge func(way.Request, [][]byte) (any, error)
}

func (rt valueRoute) route() way.Route {
	to := way.Route{Key: rt.key, Serve: func(w http.ResponseWriter, r way.Request) error {
		if err := checkTasks(r, idOf(r)); err != nil {
			return err
		}
		v, err := rt.serve(r)
		if err != nil {
			return err
		}
		return write(w, r, v)
	}}
	if rt.merge != nil {
		to.Merge = func(w http.ResponseWriter, r way.Request, parts [][]byte) error {
			v, err := rt.merge(r, parts)
			if err != nil {
				return err
			}
			return write(w, r, v)
		}
	}
	return to
}

func packed(r way.Request) bool { return r.Header.Get("Content-Type") == messagePack }

// withBody decodes the request body for f.
func withBody[T any](f func(way.Request, T) (any, error)) func(way.Request) (any, error) {
	return func(r way.Request) (any, error) {
		var body T
		if err := read(r, &body); err != nil {
			return nil, tasks.Invalid("the request is not understood: %v", err)
		}
		return f(r, body)
	}
}

func read(r way.Request, into any) error {
	if packed(r) {
		return portable.Decode(r.Body, into, nil)
	}
	return json.Unmarshal(r.Body, into)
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
		_, _ = w.Write(body) // fails only if the client has disconnected
	}
	return err
}

func idOf(r way.Request) tasks.ID { return tasks.ID(r.PathValue("id")) }
