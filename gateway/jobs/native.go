package jobs

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"yr/gateway/httpapi"
	"yr/pkg/yr"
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
	all, err := h.jobs.List(r.Context(), tenantOf(r))
	if err != nil {
		return nil, err
	}
	query := r.URL.Query()
	state, node := query.Get("state"), yr.Node(query.Get("node"))
	return httpapi.Cut(query, slices.DeleteFunc(all, func(v yr.SubmissionView) bool {
		return state != "" && !strings.EqualFold(state, string(v.State)) || node != "" && node != v.Node
	}))
}
