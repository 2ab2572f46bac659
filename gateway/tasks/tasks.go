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
		_ = write(w, way.Request{Request: r}, to.HeartbeatTimeout().Seconds())
	})
	for pattern, one := range map[string]route{
		"GET " + Path:                        {list, byParameter("project"), mergePages},
		"POST " + Path:                       {with(start), byQueueInBody, nil},
		"POST " + Path + "/wait":             {with(wait), byFirstID, nil},
		"GET " + Path + "/{id}":              {show, byPath, nil},
		"POST " + Path + "/{id}/cancel":      {cancel, byPath, nil},
		"POST " + Path + "/{id}/retry":       {retry, byPath, nil},
		"POST " + Path + "/{id}/events":      {with(send), byPath, nil},
		"GET " + Path + "/{id}/events":       {event, byPath, nil},
		"GET " + Path + "/{id}/next-event":   {nextEvent, byPath, nil},
		"POST " + Path + "/{id}/pause":       {pause(true), byPath, nil},
		"POST " + Path + "/{id}/resume":      {pause(false), byPath, nil},
		"POST " + Path + "/functions/pause":  {pauseFunction(true), byQueueInBody, nil},
		"POST " + Path + "/functions/resume": {pauseFunction(false), byQueueInBody, nil},
		"POST " + Path + "/move":             {with(move), byFirstID, nil},
		"GET " + Path + "/{id}/steps":        {steps, byPath, nil},
		"GET " + Path + "/{id}/log":          {log, byPath, nil},
		"GET " + Path + "/{id}/step":         {step, byPath, nil},
		"GET " + Path + "/functions":         {find, byFunction, nil},
		"POST " + Path + "/functions":        {with(declare), byDeclaration, nil},
		"GET " + Path + "/values":            {getValue, byQueue, nil},
		"POST " + Path + "/values":           {with(putValue), byQueueInBody, nil},
		"POST " + Path + "/news":             {with(report), byNews, nil},
		"GET " + Path + "/projects":          {projects, byNothing, mergeProjects},
		"PATCH " + Path + "/projects":        {with(retain), byProject, nil},
		"DELETE " + Path + "/projects":       {deleteProject, byParameter("name"), nil},
	} {
		route := one.onTheWay()
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			markPlain(r)
			if err := to.Serve(w, r, maxBody, route); err != nil {
				answer.Fail(w, err)
			}
		})
	}
}

// route is a way.Route whose answers are values.
type route struct {
	serve func(way.Request) (any, error)
	about func(way.Request) way.Subject
	merge func(way.Request, [][]byte) (any, error)
}

func (rt route) onTheWay() way.Route {
	to := way.Route{About: rt.about, Here: func(w http.ResponseWriter, r way.Request) error {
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

// with gives a route its body.
func with[T any](f func(way.Request, T) (any, error)) func(way.Request) (any, error) {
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
		_, _ = w.Write(body) // or the client has gone
	}
	return err
}

func idOf(r way.Request) tasks.ID { return tasks.ID(r.PathValue("id")) }
