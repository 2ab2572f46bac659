package jobs

import (
	"cmp"
	"net/http"
	"strings"

	"yr/gateway/httpapi"
	"yr/pkg/yr"
	"yr/workloads/jobs"
)

// The native routes, under /yr/v1/jobs.

func (h handler) registerNative(mux *http.ServeMux) {
	fail := func(w http.ResponseWriter, _ *http.Request, err error) { httpapi.Fail(w, err) }
	for pattern, f := range map[string]func(*http.Request) (any, error){
		"GET /yr/v1/jobs": h.page,
		"POST /yr/v1/jobs": func(r *http.Request) (any, error) {
			var s yr.Submission
			if err := readBody(r, &s); err != nil {
				return nil, err
			}
			s.Tenant = cmp.Or(s.Tenant, tenantOf(r))
			return h.jobs.Submit(r.Context(), s)
		},
		"GET /yr/v1/jobs/{id}":    func(r *http.Request) (any, error) { return h.jobs.Get(r.Context(), tenantOf(r), idOf(r)) },
		"DELETE /yr/v1/jobs/{id}": func(r *http.Request) (any, error) { return h.jobs.Delete(r.Context(), tenantOf(r), idOf(r)) },
		"POST /yr/v1/jobs/{id}/stop": func(r *http.Request) (any, error) {
			v, _, err := h.jobs.Stop(r.Context(), tenantOf(r), idOf(r))
			return v, err
		},
	} {
		mux.Handle(pattern, jsonHandler(f, fail))
	}
	mux.HandleFunc("GET /yr/v1/jobs/{id}/log", h.logAsText)
}

func (h handler) page(r *http.Request) (any, error) {
	query := r.URL.Query()
	offset, limit, err := httpapi.Window(query)
	if err != nil {
		return nil, err
	}
	state := yr.SubmissionState(strings.ToUpper(query.Get("state")))
	filter := jobs.Filter{Tenant: tenantOf(r), State: state, Node: yr.Node(query.Get("node"))}
	views, total, err := h.jobs.Page(r.Context(), filter, offset, limit)
	return httpapi.Page[yr.SubmissionView]{Items: views, Total: total, Offset: offset, Limit: limit}, err
}
