// Package jobs serves submitted jobs: /api/jobs for the clients of Ray and of openYuanrong, and /yr/v1/jobs for the yr command.
package jobs

import (
	"cmp"
	"encoding/json"
	"net/http"

	"yr/gateway/httpapi"
	"yr/pkg/yr"
	"yr/workloads/jobs"
)

type handler struct{ jobs redacted }

// Register adds the routes; without jobs there are none.
func Register(mux *http.ServeMux, js *jobs.Jobs) {
	if js == nil {
		return
	}
	h := handler{redacted{js}}
	h.registerNative(mux)
	h.registerCompat(mux)
	h.registerAdapter(mux)
}

// jsonHandler returns a handler that responds with f's result as JSON, or passes its error to fail.
func jsonHandler(f func(*http.Request) (any, error), fail func(http.ResponseWriter, *http.Request, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		r.Body = http.MaxBytesReader(w, r.Body, 4*jobs.MaxBytes) // jobs.MaxBytes does not count spaces and escapes
		v, err := f(r)
		if err != nil {
			fail(w, r, err)
			return
		}
		httpapi.JSON(w, v)
	}
}

func readBody(r *http.Request, into any) error {
	if err := json.NewDecoder(r.Body).Decode(into); err != nil {
		return invalid(`the body is not a job as JSON (%v); docs/http-workloads.md has its fields`, err)
	}
	return nil
}

func invalid(format string, args ...any) error {
	return yr.E("submit a job", yr.ParamInvalid, format, args...)
}

// tenantOf is empty if the request names none.
func tenantOf(r *http.Request) yr.Tenant {
	return yr.Tenant(cmp.Or(r.Header.Get("X-Tenant-Id"), r.URL.Query().Get("tenant")))
}

func idOf(r *http.Request) string { return r.PathValue("id") }
