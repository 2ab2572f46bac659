package api

import (
	"cmp"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"yr/gateway/httpapi"
	"yr/gateway/logs"
	"yr/pkg/functions"
	"yr/pkg/yr"
)

// Services describes the services whose queues this node owns.
type Services interface {
	Views() []yr.ServiceView
	Why(id string) (yr.Explanation, bool)
}

// services lists the versions of functions that take requests; ?tenant= and ?node= filter, and ?active=1 leaves
// out those that have neither a queue nor a recent failure. With
// ?local=1 it lists only those that this node runs.
func (a *API) services(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	byURN := func(a, b yr.ServiceView) int { return cmp.Or(cmp.Compare(a.URN, b.URN), cmp.Compare(a.Node, b.Node)) }
	var views []yr.ServiceView
	if a.options.Services != nil {
		views = slices.SortedFunc(slices.Values(a.options.Services.Views()), byURN)
	}
	if query.Has("local") || a.options.Functions == nil {
		page(w, r, views)
		return
	}
	others, missed := a.options.Fan.Others(r.Context())
	active := gather(r.Context(), a.options.Fan, list[yr.ServiceView]{"/yr/v1/services", views, byURN}, others, missed, nil, 0, math.MaxInt32)
	running := map[string][]yr.ServiceView{}
	for _, v := range active.Items {
		running[v.URN] = append(running[v.URN], v)
	}
	part, err := a.servicePage(query, running)
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	part.Unreachable = active.Unreachable
	httpapi.JSON(w, part)
}

// servicePage describes only the services on the requested page. running has the views of the active ones, by URN.
func (a *API) servicePage(query url.Values, running map[string][]yr.ServiceView) (httpapi.Page[yr.ServiceView], error) {
	offset, limit, badWindow := httpapi.Window(query)
	onlyActive, badFlag := httpapi.Flag(query, "active")
	part := httpapi.Page[yr.ServiceView]{Items: []yr.ServiceView{}, Offset: offset, Limit: limit}
	add := func(f *yr.Function, view func() yr.ServiceView) {
		if part.Total >= offset && len(part.Items) < limit {
			v := view()
			v.URL = f.URL(a.options.FrontendURL, a.options.PublicURL)
			part.Items = append(part.Items, v)
		}
		part.Total++
	}
	all, node := a.options.Functions(), query.Get("node")
	if tenant := query.Get("tenant"); tenant != "" {
		all = functions.OfTenant(all, yr.Tenant(tenant))
	}
	wantsIdle := !onlyActive && node == ""
	for i := range all {
		f := &all[i]
		views := running[f.URN]
		if wantsIdle && views == nil && f.Kind == yr.KindService {
			add(f, f.AtRest)
		}
		for _, v := range views {
			if !differs(node, string(v.Node)) {
				add(f, func() yr.ServiceView { return v })
			}
		}
	}
	return part, cmp.Or(badWindow, badFlag)
}

// serviceLogs lists the instances that have a log, the most recently written first. It filters by ?tenant= and
// ?name=0@SERVICE@[FUNCTION][:VERSION].
func (a *API) serviceLogs(w http.ResponseWriter, r *http.Request) {
	if r.URL.Query().Has("flush") && a.options.StoredLogs != nil {
		a.options.StoredLogs.Flush(r.Context())
	}
	own, err := a.logs.Instances(httpapi.MatchURN(namedFunction(r)))
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	byTime := func(a, b httpapi.LogInstance) int {
		return cmp.Or(b.Printed.Compare(a.Printed), cmp.Compare(a.Worker, b.Worker))
	}
	slices.SortFunc(own, byTime)
	serve(a, w, r, list[httpapi.LogInstance]{"/yr/v1/services/logs", own, byTime})
}

func namedFunction(r *http.Request) yr.URN {
	u := yr.URN{Tenant: cmp.Or(yr.Tenant(r.URL.Query().Get("tenant")), yr.DefaultTenant)}
	u.Name, u.Version, _ = strings.Cut(r.URL.Query().Get("name"), ":")
	return u
}

// logHistory returns what the records have of a function's output, from ?since= on.
func (a *API) logHistory(r *http.Request) (any, error) {
	since, err := time.Parse(time.RFC3339, cmp.Or(r.URL.Query().Get("since"), "1970-01-01T00:00:00Z"))
	switch {
	case err != nil:
		return nil, yr.E("logs", yr.ParamInvalid, "?since= is not a time such as 2026-05-01T14:30:00Z")
	case a.options.StoredLogs == nil:
		return []httpapi.LogEntry{}, nil
	}
	return logs.History(r.Context(), a.options.StoredLogs.Records, namedFunction(r), since)
}
