package api

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"yr/gateway/fanout"
	"yr/gateway/httpapi"
	"yr/gateway/nodeclient"
	"yr/pkg/yr"
)

// A list is one of this node's, joined with those of the other nodes.
type list[V any] struct {
	path    string // where the other nodes have theirs
	own     []V
	compare func(a, b V) int
}

// instances lists instances of users' classes, with ?all=1 stateless workers
// too, and with ?ended=1 those that have ended recently; ?id=, ?job=, ?tenant=, ?state= and ?node=, where they run, filter.
func (a *API) instances(w http.ResponseWriter, r *http.Request) {
	all, err := httpapi.Flag(r.URL.Query(), "all")
	ended, endedErr := httpapi.Flag(r.URL.Query(), "ended")
	if err := cmp.Or(err, endedErr); err != nil {
		httpapi.Fail(w, err)
		return
	}
	views := a.placedInstances()
	if ended { // an instance that ends just now is in both lists
		views = append(a.options.Source.EndedInstances(), views...)
		slices.SortStableFunc(views, func(a, b yr.InstanceView) int { return compareIDs(a.ID, b.ID) })
		views = slices.CompactFunc(views, func(a, b yr.InstanceView) bool { return a.ID == b.ID })
	}
	a.serveMeasured(w, r, list[yr.InstanceView]{
		"/yr/v1/instances", selectFrom(views, r.URL.Query(), func(v yr.InstanceView) bool { return all || v.Class != "" }), byInstance,
	})
}

// sandboxes lists the instances that are sandboxes, and the sandboxes that are stopped.
func (a *API) sandboxes(w http.ResponseWriter, r *http.Request) {
	query, views := r.URL.Query(), a.placedInstances()
	local, err := httpapi.Flag(query, "local")
	if err == nil && !local {
		views, err = a.options.RecordedSandboxes.AddTo(r.Context(), views, yr.Tenant(query.Get("tenant")), "", a.self())
	}
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	a.serveMeasured(w, r, list[yr.InstanceView]{
		"/yr/v1/sandboxes", selectFrom(views, query, func(v yr.InstanceView) bool { return yr.IsSandboxClass(v.Class) }), byInstance,
	})
}

// workers lists everything that has a process: instances and stateless workers.
func (a *API) workers(w http.ResponseWriter, r *http.Request) {
	a.serveMeasured(w, r, list[yr.InstanceView]{
		"/yr/v1/workers", a.selected(r.URL.Query(), func(v yr.InstanceView) bool { return v.PID > 0 }), byInstance,
	})
}

func (a *API) selected(query url.Values, want func(yr.InstanceView) bool) []yr.InstanceView {
	return selectFrom(a.placedInstances(), query, want)
}

func selectFrom(views []yr.InstanceView, query url.Values, want func(yr.InstanceView) bool) []yr.InstanceView {
	job, tenant, state, node := query.Get("job"), query.Get("tenant"), query.Get("state"), query.Get("node")
	if id := query.Get("id"); id != "" {
		views = slices.DeleteFunc(views, func(v yr.InstanceView) bool { return v.ID.String() != id })
	}
	views = slices.DeleteFunc(views, func(v yr.InstanceView) bool {
		return !want(v) || differs(job, string(v.Job)) || differs(tenant, string(v.Tenant)) || differs(state, v.State) || differs(node, string(v.Node))
	})
	slices.SortFunc(views, byInstance)
	return views
}

func (a *API) placedInstances() []yr.InstanceView {
	views := slices.Clone(a.options.Source.Instances())
	for i := range views {
		views[i].Node = cmp.Or(views[i].Node, a.self())
	}
	return views
}

// calls lists calls that have not ended, the oldest first; ?job=, ?state= and
// ?node= filter.
func (a *API) calls(w http.ResponseWriter, r *http.Request) {
	serve(a, w, r, a.ownCalls(r.URL.Query()))
}

func (a *API) ownCalls(query url.Values) list[yr.CallView] {
	job, state, node := query.Get("job"), query.Get("state"), query.Get("node")
	views := slices.Clone(a.options.Source.Calls())
	for i := range views {
		views[i].Node = cmp.Or(views[i].Node, a.self())
	}
	views = slices.DeleteFunc(views, func(v yr.CallView) bool {
		return differs(job, string(v.Job)) || differs(state, v.State) || differs(node, string(v.Node))
	})
	oldest := func(a, b yr.CallView) int { return cmp.Or(a.Since.Compare(b.Since), compareIDs(a.ID, b.ID)) }
	slices.SortFunc(views, oldest)
	return list[yr.CallView]{"/yr/v1/calls", views, oldest}
}

// objects lists objects that somebody refers to; ?job=, ?state= and ?node=, where
// they are at home, filter.
func (a *API) objects(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	job, state, node := query.Get("job"), query.Get("state"), query.Get("node")
	views := slices.Clone(a.options.Source.Objects())
	for i := range views {
		views[i].Node = cmp.Or(views[i].Node, a.self())
	}
	views = slices.DeleteFunc(views, func(v yr.ObjectView) bool {
		return differs(job, string(v.Job)) || differs(state, v.State) || differs(node, string(v.Node))
	})
	byID := func(a, b yr.ObjectView) int { return cmp.Or(compareIDs(a.ID, b.ID), cmp.Compare(a.Node, b.Node)) }
	slices.SortFunc(views, byID)
	serve(a, w, r, list[yr.ObjectView]{"/yr/v1/objects", views, byID})
}

// functions lists the registered functions, which every node has.
func (a *API) functions(w http.ResponseWriter, r *http.Request) {
	var all []yr.Function
	if a.options.Functions != nil {
		all = a.options.Functions()
	}
	page(w, r, all)
}

// groups lists resource groups by their names; ?job=, ?tenant=, ?state= and ?node=, where
// they are at home, filter.
func (a *API) groups(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	job, tenant, state, node := query.Get("job"), query.Get("tenant"), query.Get("state"), query.Get("node")
	views := slices.DeleteFunc(slices.Clone(a.options.Source.Groups()), func(v yr.GroupView) bool {
		return differs(job, string(v.Job)) || differs(tenant, string(v.Tenant)) || differs(state, v.State) || differs(node, string(v.Node))
	})
	byName := func(a, b yr.GroupView) int { return cmp.Or(cmp.Compare(a.Name, b.Name), compareIDs(a.ID, b.ID)) }
	slices.SortFunc(views, byName)
	serve(a, w, r, list[yr.GroupView]{"/yr/v1/groups", views, byName})
}

// load shows what every node has counted until now.
func (a *API) load(w http.ResponseWriter, r *http.Request) {
	node := a.options.Source.Node()
	own := yr.LoadView{Node: a.self(), At: time.Now(), Store: node.Store, Counters: a.options.Source.Counters(), Holders: a.options.Source.Holders()}
	own.Shares = node.Shares
	byNode := func(a, b yr.LoadView) int { return cmp.Compare(a.Node, b.Node) }
	serve(a, w, r, list[yr.LoadView]{"/yr/v1/load", []yr.LoadView{own}, byNode})
}

// AllInstances lists the instances and stateless workers of all nodes, at most
// so many, in the order of their ids, and how many there are.
func (a *API) AllInstances(ctx context.Context, most int) httpapi.Page[yr.InstanceView] {
	own := a.selected(nil, func(yr.InstanceView) bool { return true })
	others, missed := a.options.Fan.Others(ctx)
	l := list[yr.InstanceView]{"/yr/v1/instances", own, byInstance}
	return gather(ctx, a.options.Fan, l, others, missed, url.Values{"all": {"1"}}, 0, most)
}

// serve answers with the page of the whole list, or with ?local=1 of this node's.
func serve[V any](a *API, w http.ResponseWriter, r *http.Request, l list[V]) {
	p, err := joined(a, r, l)
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	httpapi.JSON(w, p)
}

// joined is the page that a request asks for.
func joined[V any](a *API, r *http.Request, l list[V]) (none httpapi.Page[V], _ error) {
	query := r.URL.Query()
	offset, limit, err := httpapi.Window(query)
	if err != nil {
		return none, err
	}
	local, err := httpapi.Flag(query, "local")
	if err != nil {
		return none, err
	}
	if local || a.options.Fan.Alone() {
		return httpapi.Cut(query, l.own)
	}
	if only := yr.Node(query.Get("node")); only != "" {
		if _, ok := a.options.Fan.Node(r.Context(), only); !ok {
			return none, yr.E("list", yr.ParamInvalid, "there is no node %.80q; `yr nodes` lists them", only)
		}
	}
	others, missed := a.options.Fan.Others(r.Context())
	return gather(r.Context(), a.options.Fan, l, others, missed, query, offset, limit), nil
}

// gather joins the lists of the others with this node's. Every list is sorted, so
// that the first offset+limit entries of each are enough; no more are kept.
func gather[V any](ctx context.Context, fan *fanout.Fan, l list[V], others []yr.NodeView, missed []httpapi.Unreachable,
	query url.Values, offset, limit int,
) httpapi.Page[V] {
	need := offset + limit
	items, total := l.own[:min(need, len(l.own)):len(l.own)], len(l.own)
	question := func(ctx context.Context, at *nodeclient.Client) (httpapi.Page[V], error) {
		return first[V](ctx, at, l.path, query, need)
	}
	missed = append(missed, fanout.Each(ctx, fan, others, question, func(_ yr.NodeView, p httpapi.Page[V]) {
		total += p.Total
		items = append(slices.Clip(items), p.Items...)
		slices.SortFunc(items, l.compare)
		items = items[:min(need, len(items))]
	})...)
	p := httpapi.Slice(items, total, offset, limit)
	p.Unreachable = missed
	return p
}

// first fetches the first entries of a node's own list, page by page.
func first[V any](ctx context.Context, at *nodeclient.Client, path string, query url.Values, need int) (whole httpapi.Page[V], err error) {
	q := url.Values{"local": {"1"}}
	for _, name := range []string{"id", "job", "tenant", "state", "node", "name", "all", "ended", "samples", "flush", "active"} {
		if query.Has(name) {
			q.Set(name, query.Get(name))
		}
	}
	for len(whole.Items) < need {
		q.Set("offset", strconv.Itoa(len(whole.Items)))
		q.Set("limit", strconv.Itoa(min(need-len(whole.Items), httpapi.MaxLimit)))
		var p httpapi.Page[V]
		if err := at.Get(ctx, path, q, &p); err != nil {
			return whole, err
		}
		whole.Items, whole.Total = append(whole.Items, p.Items...), p.Total
		if len(p.Items) == 0 || len(whole.Items) >= p.Total {
			break
		}
	}
	return whole, nil
}

func (a *API) self() yr.Node { return a.options.Source.Node().ID }

func differs(wanted, got string) bool { return wanted != "" && wanted != got }

func compareIDs(a, b yr.ID) int { return slices.Compare(a[:], b[:]) }

// byInstance orders by ID; the node tells two views of one instance, at its home
// and where it runs.
func byInstance(a, b yr.InstanceView) int {
	return cmp.Or(compareIDs(a.ID, b.ID), cmp.Compare(a.Node, b.Node))
}
