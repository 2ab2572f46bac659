// Package triggers serves the HTTP API of triggers. No response has a credential.
package triggers

import (
	"cmp"
	"encoding/json"
	"errors"
	"math"
	"net/http"

	"yr/gateway/httpapi"
	"yr/pkg/yr"
	"yr/workloads/appspec"
	"yr/workloads/triggers"
)

type handler struct{ triggers *triggers.Triggers }

// Register adds the routes to mux.
func Register(mux *http.ServeMux, t *triggers.Triggers) {
	h := handler{t}
	const one = httpapi.TriggersPath + "/{name}"
	mux.Handle("GET "+httpapi.TriggersPath, httpapi.JSONHandler(h.list))
	for route, handle := range map[string]func(*http.Request, triggers.ID) (any, error){
		"GET " + one: h.get, "PUT " + one: h.put, "DELETE " + one: h.delete,
		"GET " + one + "/dead-letters": h.deadLetters, "DELETE " + one + "/dead-letters": h.discard,
	} {
		mux.Handle(route, httpapi.JSONHandler(func(r *http.Request) (any, error) {
			id, err := scopeOf(r)
			id.Tenant, id.Name = cmp.Or(id.Tenant, yr.DefaultTenant), r.PathValue("name")
			if err = cmp.Or(err, yr.Wrap("trigger", yr.ParamInvalid, appspec.CheckTriggerName(id.Name))); err != nil {
				return nil, err
			}
			return handle(r, id)
		}))
	}
}

// scopeOf returns the tenant and the application that a request names. Both may be empty.
func scopeOf(r *http.Request) (triggers.ID, error) {
	q := r.URL.Query()
	id := triggers.ID{Tenant: cmp.Or(httpapi.NamedTenant(r), yr.Tenant(q.Get("tenant"))), Application: q.Get("application")}
	return id, appspec.ID{Tenant: cmp.Or(id.Tenant, yr.DefaultTenant), Name: cmp.Or(id.Application, "any")}.Check()
}

func (h handler) list(r *http.Request) (any, error) {
	scope, err := scopeOf(r)
	if err != nil {
		return nil, err
	}
	all, err := h.triggers.List(r.Context(), scope.Tenant, scope.Application)
	if err != nil {
		return nil, err
	}
	return httpapi.Cut(r.URL.Query(), all)
}

func (h handler) get(r *http.Request, id triggers.ID) (any, error) {
	return h.triggers.Get(r.Context(), id)
}

func checkStandalone(id triggers.ID) error {
	if id.Application != "" || id.Tenant != yr.DefaultTenant {
		return yr.E("trigger "+id.String(), yr.ParamInvalid, "the triggers of applications and tenants change with `yr deploy`")
	}
	return nil
}

func (h handler) put(r *http.Request, id triggers.ID) (any, error) {
	var body appspec.Trigger
	decoder := json.NewDecoder(r.Body)
	decoder.DisallowUnknownFields()
	if err := cmp.Or(checkStandalone(id), yr.Wrap("read the request", yr.ParamInvalid, decoder.Decode(&body))); err != nil {
		return nil, err
	}
	body.Name = id.Name
	if err := h.triggers.Put(r.Context(), body); err != nil {
		return nil, err
	}
	return h.get(r, id)
}

func (h handler) delete(r *http.Request, id triggers.ID) (any, error) {
	if err := checkStandalone(id); err != nil {
		return nil, err
	}
	return id, h.triggers.Delete(r.Context(), id.Name)
}

func (h handler) deadLetters(r *http.Request, id triggers.ID) (any, error) {
	after, badAfter := httpapi.Number(r.URL.Query(), "after", 0, 0, math.MaxInt)
	limit, badLimit := httpapi.Number(r.URL.Query(), "limit", 100, 1, 1000)
	if err := errors.Join(badAfter, badLimit); err != nil {
		return nil, err
	}
	return h.triggers.DeadLetters(r.Context(), id, uint64(after), limit) //nolint:gosec // not negative
}

// discard needs a number, so that it never deletes a dead letter that the operator has not seen.
func (h handler) discard(r *http.Request, id triggers.ID) (any, error) {
	through, err := httpapi.Number(r.URL.Query(), "through", 0, 1, math.MaxInt)
	if err == nil && through == 0 {
		err = yr.E("discard", yr.ParamInvalid, "name the last dead letter to delete with ?through=NUMBER")
	}
	if err != nil {
		return nil, err
	}
	return h.triggers.Discard(r.Context(), id, uint64(through)) //nolint:gosec // not negative
}
