package api

import (
	"cmp"
	"net/http"

	"yr/gateway/httpapi"
	"yr/pkg/yr"
)

// streams lists streams, ordered by name. It filters by ?name=, ?tenant=, ?state= and ?node=.
func (a *API) streams(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	offset, limit, err := httpapi.Window(query)
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	var first []yr.StreamView
	var total int
	if !differs(query.Get("node"), string(a.self())) {
		tenant := yr.Tenant(query.Get("tenant"))
		first, total = a.options.Source.Streams(tenant, query.Get("name"), query.Get("state"), offset+limit)
	}
	byName := func(a, b yr.StreamView) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Tenant, b.Tenant))
	}
	p, err := joined(a, r, list[yr.StreamView]{"/yr/v1/streams", first, byName})
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	p.Total += total - len(first)
	httpapi.JSON(w, p)
}

// deleteStream deletes the stream ?name= of a ?tenant= if nobody has it open.
func (a *API) deleteStream(r *http.Request) (any, error) {
	name, tenant := r.URL.Query().Get("name"), cmp.Or(yr.Tenant(r.URL.Query().Get("tenant")), yr.DefaultTenant)
	if name == "" {
		return nil, yr.E("delete stream", yr.ParamInvalid, "say which: ?name=NAME")
	}
	return struct{}{}, a.options.Source.DeleteStream(r.Context(), tenant, name)
}

// deleteSubscription deletes the ?subscription= of the stream ?name= if it has no consumer.
func (a *API) deleteSubscription(r *http.Request) (any, error) {
	query := r.URL.Query()
	if query.Get("name") == "" || !query.Has("subscription") {
		return nil, yr.E("delete subscription", yr.ParamInvalid, "say which: ?name=STREAM&subscription=NAME")
	}
	tenant := cmp.Or(yr.Tenant(query.Get("tenant")), yr.DefaultTenant)
	return struct{}{}, a.options.Source.DeleteSubscription(r.Context(), tenant, query.Get("name"), query.Get("subscription"))
}
