package jobs

import (
	"cmp"
	"errors"
	"net/http"

	"yr/gateway/answer"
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

func (d handler) registerCompat(mux *http.ServeMux) {
	route := func(f func(*http.Request) (any, error), patterns ...string) {
		for _, pattern := range patterns {
			mux.Handle(pattern, jsonHandler(f, failAsText))
		}
	}
	route(version, "GET /api/version")
	route(d.submit(viaRay, "submission_id", "job_id"), "POST /api/jobs/{$}")
	route(d.submit(viaYuanrong, "submission_id"), "POST /api/jobs", "POST /app/v1/posix/instance/create")
	route(d.list, "GET /api/jobs", "GET /api/jobs/{$}", "GET /app/v1/list")
	route(d.get, "GET /api/jobs/{id}", "GET /app/v1/getappinfo/{id}")
	route(d.stop, "POST /api/jobs/{id}/stop", "POST /app/v1/posix/kill/{id}")
	route(d.delete, "DELETE /api/jobs/{id}", "DELETE /app/v1/delete/{id}")
	route(d.logAsJSON, "GET /api/jobs/{id}/logs")
	mux.HandleFunc("GET /api/jobs/{id}/logs/tail", d.logOverWebSocket)
}

// failAsText answers with a JSON string.
func failAsText(w http.ResponseWriter, r *http.Request, err error) {
	switch code := yr.CodeOf(err); code {
	case yr.InstanceNotFound:
		answer.Write(w, http.StatusNotFound, "not found app, submissionId: "+idOf(r))
	case yr.KeyExists, yr.AlreadyRunning:
		answer.Write(w, http.StatusBadRequest, err.Error())
	default:
		answer.Write(w, answer.Status(code), err.Error())
	}
}

func version(*http.Request) (any, error) {
	return map[string]string{"version": "4", "ray_version": rayVersion, "ray_commit": "", "session_name": "yr"}, nil
}

// submit answers with the job's id under each of names.
func (d handler) submit(via string, names ...string) func(*http.Request) (any, error) {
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
		v, err := d.jobs.Submit(r.Context(), s)
		ids := map[string]string{}
		for _, name := range names {
			ids[name] = v.ID
		}
		return ids, err
	}
}

func (d handler) list(r *http.Request) (any, error) { return d.listAs(r, detailsOf) }

func (d handler) listAs(r *http.Request, convert func(*yr.SubmissionView) details) (any, error) {
	views, err := d.jobs.List(r.Context(), cmp.Or(tenantOf(r), yr.DefaultTenant))
	all := make([]details, len(views))
	for i := range views {
		all[i] = convert(&views[i])
	}
	return all, err
}

func (d handler) get(r *http.Request) (any, error) {
	v, err := d.jobs.Get(r.Context(), tenantOf(r), idOf(r))
	return detailsOf(&v), err
}

func (d handler) stop(r *http.Request) (any, error) {
	v, stopped, err := d.jobs.Stop(r.Context(), tenantOf(r), idOf(r))
	if v.Via == viaYuanrong {
		return stopped, err
	}
	return map[string]bool{"stopped": stopped}, err
}

func (d handler) delete(r *http.Request) (any, error) {
	v, err := d.jobs.Delete(r.Context(), tenantOf(r), idOf(r))
	switch {
	case v.Via != viaYuanrong:
		return map[string]bool{"deleted": true}, err
	case errors.Is(err, yr.AlreadyRunning):
		return false, nil
	}
	return true, err
}
