package jobs

import (
	"errors"
	"net/http"

	"yr/pkg/yr"
)

// adapterPath is the base path for the job client of ray_adapter. That client sends the same requests as Ray's, but rejects
// unknown response fields, some of which Ray's client needs.
const adapterPath = "/api/adapter"

func (h handler) registerAdapter(mux *http.ServeMux) {
	route := func(method, path string, f func(*http.Request) (any, error)) {
		mux.Handle(method+" "+adapterPath+"/api/jobs/"+path, jsonHandler(f, failAsText))
	}
	route("POST", "{$}", h.submit(viaRay, "submission_id"))
	route("GET", "{$}", func(r *http.Request) (any, error) { return h.listAs(r, withoutKey) })
	route("GET", "{id}", func(r *http.Request) (any, error) {
		v, err := h.jobs.Get(r.Context(), tenantOf(r), idOf(r))
		return withoutKey(&v), err
	})
	route("POST", "{id}/stop", func(r *http.Request) (any, error) {
		_, stopped, err := h.jobs.Stop(r.Context(), tenantOf(r), idOf(r))
		return stopped, err
	})
	route("DELETE", "{id}", func(r *http.Request) (any, error) {
		_, err := h.jobs.Delete(r.Context(), tenantOf(r), idOf(r))
		if errors.Is(err, yr.AlreadyRunning) {
			return false, nil
		}
		return true, err
	})
}

func withoutKey(v *yr.SubmissionView) details {
	d := detailsOf(v)
	d.Key = ""
	return d
}
