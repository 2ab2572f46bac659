package jobs

import (
	"cmp"
	"errors"
	"net/http"

	"yr/gateway/httpapi"
	"yr/pkg/yr"
)

// The job routes of Ray and of openYuanrong. They share paths, but differ in their rules for IDs and their responses to stop and
// delete. Only a submission tells the clients apart, because Ray's has a trailing slash. So each job's responses use the dialect
// in which it was submitted.
const (
	viaRay      = "ray"
	viaYuanrong = "openyuanrong"
)

// rayVersion is the oldest server version to which Ray's client sends every field that is read here.
const rayVersion = "2.8.0"

func (h handler) registerCompat(mux *http.ServeMux) {
	route := func(f func(*http.Request) (any, error), patterns ...string) {
		for _, pattern := range patterns {
			mux.Handle(pattern, jsonHandler(f, failAsText))
		}
	}
	route(version, "GET /api/version")
	route(h.submit(viaRay, "submission_id", "job_id"), "POST /api/jobs/{$}")
	route(h.submit(viaYuanrong, "submission_id"), "POST /api/jobs", "POST /app/v1/posix/instance/create")
	route(h.list, "GET /api/jobs", "GET /api/jobs/{$}", "GET /app/v1/list")
	route(h.get, "GET /api/jobs/{id}", "GET /app/v1/getappinfo/{id}")
	route(h.stop, "POST /api/jobs/{id}/stop", "POST /app/v1/posix/kill/{id}")
	route(h.delete, "DELETE /api/jobs/{id}", "DELETE /app/v1/delete/{id}")
	route(h.logAsJSON, "GET /api/jobs/{id}/logs")
	mux.HandleFunc("GET /api/jobs/{id}/logs/tail", h.logOverWebSocket)
}

// failAsText responds with a JSON string.
func failAsText(w http.ResponseWriter, r *http.Request, err error) {
	switch code := yr.CodeOf(err); code {
	case yr.InstanceNotFound:
		httpapi.Write(w, http.StatusNotFound, "not found app, submissionId: "+idOf(r))
	case yr.KeyExists, yr.AlreadyRunning:
		httpapi.Write(w, http.StatusBadRequest, err.Error())
	default:
		httpapi.Write(w, httpapi.Status(code), err.Error())
	}
}

func version(*http.Request) (any, error) {
	return map[string]string{"version": "4", "ray_version": rayVersion, "ray_commit": "", "session_name": "yr"}, nil
}

// submit responds with the job's id under each of names.
func (h handler) submit(via string, names ...string) func(*http.Request) (any, error) {
	return func(r *http.Request) (any, error) {
		var q request
		if err := readBody(r, &q); err != nil {
			return nil, err
		}
		q.Labels = cmp.Or(q.Labels, r.Header.Get("X-Pool-Label"))
		s, err := q.submission(via)
		if err != nil {
			return nil, err
		}
		s.Tenant = tenantOf(r)
		v, err := h.jobs.Submit(r.Context(), s)
		ids := map[string]string{}
		for _, name := range names {
			ids[name] = v.ID
		}
		return ids, err
	}
}

func (h handler) list(r *http.Request) (any, error) { return h.listAs(r, detailsOf) }

func (h handler) listAs(r *http.Request, convert func(*yr.SubmissionView) details) (any, error) {
	views, err := h.jobs.List(r.Context(), cmp.Or(tenantOf(r), yr.DefaultTenant))
	all := make([]details, len(views))
	for i := range views {
		all[i] = convert(&views[i])
	}
	return all, err
}

func (h handler) get(r *http.Request) (any, error) {
	v, err := h.jobs.Get(r.Context(), tenantOf(r), idOf(r))
	return detailsOf(&v), err
}

func (h handler) stop(r *http.Request) (any, error) {
	v, stopped, err := h.jobs.Stop(r.Context(), tenantOf(r), idOf(r))
	if v.Via == viaYuanrong {
		return stopped, err
	}
	return map[string]bool{"stopped": stopped}, err
}

func (h handler) delete(r *http.Request) (any, error) {
	v, err := h.jobs.Delete(r.Context(), tenantOf(r), idOf(r))
	switch {
	case v.Via != viaYuanrong:
		return map[string]bool{"deleted": true}, err
	case errors.Is(err, yr.AlreadyRunning):
		return false, nil
	}
	return true, err
}
