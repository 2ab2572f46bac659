// Package tasks serves yr.tasks and `yr tasks`, and forwards each request to the master that owns its project. Responses are
// MessagePack if the request is, and JSON otherwise.
package tasks

import (
	"encoding/json"
	"net/http"
	"strconv"

	"yr/gateway/httpapi"
	"yr/pkg/portable"
	"yr/pkg/tenancy"
	"yr/workloads/tasks"
	"yr/workloads/tasks/controller"
)

const (
	messagePack = "application/msgpack"
	maxBody     = tasks.MaxValue + 4<<20
)

// Register adds the routes.
func Register(mux *http.ServeMux, to *Forwarder) {
	const prefix = httpapi.TasksPath
	// A worker's heartbeat to its own daemon. The response is the number of seconds without a response after which the worker
	// must exit; 0 means never.
	mux.HandleFunc("GET "+prefix+"/pulse", func(w http.ResponseWriter, r *http.Request) {
		_ = write(w, Request{Request: r}, to.HeartbeatTimeout().Seconds())
	})
	mux.HandleFunc("POST "+prefix+"/functions/check", func(w http.ResponseWriter, r *http.Request) {
		if err := to.checkCode(w, r); err != nil {
			httpapi.Fail(w, err)
		}
	})
	mux.HandleFunc("GET "+prefix+"/{id}/stream", to.serveStream)
	translations := projectNames{tenancy.New(to.Records, ProjectNames), mux}.translations()
	for pattern, one := range map[string]valueRoute{
		"GET " + prefix:                        {list, byParameter("project"), mergePages},
		"POST " + prefix:                       {withBody(start), byQueueInBody, nil},
		"POST " + prefix + "/wait":             {withBody(wait), byFirstID, nil},
		"GET " + prefix + "/{id}":              {show, byPath, nil},
		"POST " + prefix + "/{id}/cancel":      {cancelTask, byPath, nil},
		"POST " + prefix + "/{id}/retry":       {retryTask, byPath, nil},
		"POST " + prefix + "/{id}/undo":        {undoTask, byPath, nil},
		"POST " + prefix + "/{id}/events":      {withBody(send), byPath, nil},
		"GET " + prefix + "/{id}/events":       {event, byPath, nil},
		"GET " + prefix + "/{id}/next-event":   {nextEvent, byPath, nil},
		"GET " + prefix + "/{id}/items":        {items, byPath, nil},
		"GET " + prefix + "/{id}/reply":        {reply, byPath, nil},
		"POST " + prefix + "/send-or-start":    {withBody(start), byQueueInBody, nil},
		"POST " + prefix + "/{id}/pause":       {pause(true), byPath, nil},
		"POST " + prefix + "/{id}/resume":      {pause(false), byPath, nil},
		"POST " + prefix + "/functions/pause":  {pauseFunction(true), byQueueInBody, nil},
		"POST " + prefix + "/functions/resume": {pauseFunction(false), byQueueInBody, nil},
		"POST " + prefix + "/move":             {withBody(move), byFirstID, nil},
		"GET " + prefix + "/{id}/steps":        {steps, byPath, nil},
		"GET " + prefix + "/{id}/log":          {readLog, byPath, nil},
		"GET " + prefix + "/{id}/step":         {step, byPath, nil},
		"GET " + prefix + "/functions":         {find, byFunction, nil},
		"POST " + prefix + "/functions":        {withBody(declare), byDeclaration, nil},
		"GET " + prefix + "/values":            {getValue, byQueue, nil},
		"POST " + prefix + "/values":           {withBody(putValue), byQueueInBody, nil},
		"POST " + prefix + "/news":             {withBody(report), byUpdates, nil},
		"GET " + prefix + "/projects":          {projects, byParameter("project"), mergeProjects},
		"PATCH " + prefix + "/projects":        {withBody(setRetention), byProject, nil},
		"DELETE " + prefix + "/projects":       {deleteProject, byParameter("name"), nil},
		"POST " + prefix + "/batches":          {withBody(startBatch), byFunction, nil},
		"GET " + prefix + "/releases":          {remaining, byFunction, nil},
		"PUT " + prefix + "/releases":          {withBody(activate), byRelease, nil},
		"DELETE " + prefix + "/releases":       {deleteReleases, byFunction, nil},
		"GET " + prefix + "/schedules":         {schedules, byParameter("project"), mergeSchedules},
		"DELETE " + prefix + "/schedules":      scheduleRoute((*controller.Controller).DeleteSchedule),
		"POST " + prefix + "/schedules/pause":  scheduleRoute((*controller.Controller).PauseSchedule),
		"POST " + prefix + "/schedules/resume": scheduleRoute((*controller.Controller).ResumeSchedule),
		"POST " + prefix + "/schedules/run":    scheduleRoute((*controller.Controller).RunSchedule),
	} {
		route := one.route()
		route.translate = translations[pattern]
		route.declares = pattern == "POST "+prefix+"/functions"
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			markPlain(r)
			if err := to.Serve(w, r, maxBody, route); err != nil {
				httpapi.Fail(w, err)
			}
		})
	}
}

// valueRoute is a Route whose functions return values instead of writing responses.
type valueRoute struct {
	serve func(Request) (any, error)
	key   func(Request) ShardKey
	merge func(Request, [][]byte) (any, error)
}

func (rt valueRoute) route() Route {
	to := Route{Key: rt.key, Serve: func(w http.ResponseWriter, r Request) error {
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
		to.Merge = func(w http.ResponseWriter, r Request, parts [][]byte) error {
			v, err := rt.merge(r, parts)
			if err != nil {
				return err
			}
			return write(w, r, v)
		}
	}
	return to
}

func packed(r Request) bool { return r.Header.Get("Content-Type") == messagePack }

// withBody decodes the request body for f.
func withBody[T any](f func(Request, T) (any, error)) func(Request) (any, error) {
	return func(r Request) (any, error) {
		var body T
		if err := read(r, &body); err != nil {
			return nil, tasks.Invalid("the request is not understood: %v", err)
		}
		return f(r, body)
	}
}

func read(r Request, into any) error {
	if packed(r) {
		return portable.Decode(r.Body, into, nil)
	}
	return json.Unmarshal(r.Body, into)
}

func write(w http.ResponseWriter, r Request, v any) error {
	if !packed(r) {
		httpapi.JSON(w, v)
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

func idOf(r Request) tasks.ID { return tasks.ID(r.PathValue("id")) }
