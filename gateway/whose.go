package gateway

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"yr/gateway/answer"
	"yr/gateway/api"
	"yr/gateway/ask"
	"yr/gateway/caller"
	"yr/gateway/fanout"
	"yr/pkg/durable"
	"yr/pkg/yr"
	"yr/workloads/services"
	"yr/workloads/services/results"
)

// Finding the tenant of things whose views and IDs do not say it.

// Owners knows the tenants of what a node runs. Its methods return "" for what they do not know.
type Owners interface {
	TenantOf(yr.ID) yr.Tenant
	TenantOfJob(yr.Job) yr.Tenant
}

const whosePath = "/yr/v1/whose"

// whose is what one node knows about the owner of something.
type whose struct {
	Tenant yr.Tenant `json:"tenant,omitempty"`
	Worker string    `json:"worker,omitempty"` // in which an ended call or instance ran, perhaps on another node
}

func (g *Gateway) whoseHere(kind, id string) (found whose) {
	o := g.options
	if o.Owners == nil {
		return found
	}
	if kind == "job" {
		return whose{Tenant: o.Owners.TenantOfJob(yr.Job(id))}
	}
	if parsed, err := yr.ParseID(id); err == nil {
		if found.Tenant = o.Owners.TenantOf(parsed); found.Tenant == "" {
			e, _ := o.Source.Why(id)
			found.Worker = e.Worker
		}
	}
	return found
}

// whoseAnywhere asks this node, and the others if it does not know the tenant.
func (g *Gateway) whoseAnywhere(ctx context.Context, kind, id string) (found whose, silent []answer.Unreachable) {
	if found = g.whoseHere(kind, id); found.Tenant != "" {
		return found, nil
	}
	others, missed := g.fan.Others(ctx)
	ctx, enough := context.WithCancel(ctx)
	defer enough()
	silent = fanout.Each(ctx, g.fan, others, func(ctx context.Context, at *ask.Asker) (said whose, err error) {
		err = at.Get(ctx, whosePath, url.Values{"kind": {kind}, "id": {id}}, &said)
		return said, err
	}, func(_ yr.NodeView, said whose) {
		if found = (whose{cmp.Or(found.Tenant, said.Tenant), cmp.Or(found.Worker, said.Worker)}); found.Tenant != "" {
			enough()
		}
	})
	return found, append(missed, silent...)
}

// checkOwner refuses an ID or a job that is not known to be the tenant's.
func (g *Gateway) checkOwner(r scoped, kind, id string) error {
	found, silent := g.whoseAnywhere(r.Context(), kind, id)
	if found.Tenant == "" && found.Worker != "" {
		found, silent = g.whoseAnywhere(r.Context(), kind, found.Worker)
	}
	switch {
	case found.Tenant == r.tenant:
		return nil
	case found.Tenant != "":
		return answer.NotOwn(r.tenant, kind, id)
	case len(silent) > 0:
		return yr.E("find the owner", yr.Communication, "%.80q was not found, and not every node answered (%s); try again", id, silent[0].Reason)
	}
	return yr.E("find the owner", yr.ObjectNotFound, "tenant %s has nothing called %.80q; `yr list instances` and `yr list calls` show what it has", r.tenant, id)
}

// checkID checks the last segment of the path. Tenants may use the same names, so a name is replaced by the ID or URN of the tenant's own.
func (g *Gateway) checkID(r scoped) error {
	id := r.wildcard()
	if u, err := yr.ParseURN(id); err == nil {
		return sameTenant(r.tenant, cmp.Or(u.Tenant, yr.DefaultTenant))
	}
	if _, err := yr.ParseID(id); err == nil {
		if err := g.checkOwner(r, "ID", id); yr.CodeOf(err) != yr.ObjectNotFound { // else it may be a name that looks like an ID
			return err
		}
	}
	own := g.ownName(r.Context(), r.tenant, id)
	if own == "" {
		return g.checkOwner(r, "ID", id)
	}
	dir := path.Dir(r.URL.EscapedPath()) + "/"
	r.URL.Path, r.URL.RawPath = dir+own, dir+url.PathEscape(own)
	return nil
}

func (g *Gateway) ownName(ctx context.Context, tenant yr.Tenant, name string) string {
	if service, function, ok := strings.Cut(name, "/"); ok && g.options.Registry != nil {
		if f := g.options.Registry.Get(yr.URN{Tenant: tenant, Name: yr.ServiceName(service, function)}.Draft()); f != nil {
			return f.URN
		}
	}
	const most = 100_000
	for _, v := range api.New(g.apiOptions()).AllInstances(ctx, most).Items {
		if v.Tenant == tenant && v.Name == name {
			return v.ID.String()
		}
	}
	return ""
}

// withNarrowLists adds ?tenant= to the lists whose entries have no such field. Other nodes are asked with it, and do the same.
func (g *Gateway) withNarrowLists(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if p := r.URL.Path; p != "/yr/v1/calls" && p != "/yr/v1/objects" && p != "/yr/v1/functions" || r.URL.Query().Get("tenant") == "" {
			next.ServeHTTP(w, r)
			return
		}
		o := g.apiOptions()
		own := narrowed{o.Source, g, yr.Tenant(r.URL.Query().Get("tenant")), map[yr.Job]bool{}}
		o.Source, o.Functions = own, func() []yr.Function { return own.functions(caller.SeesSecrets(r.Context())) }
		mux := http.NewServeMux()
		api.New(o).Register(mux)
		jsonErrors(mux).ServeHTTP(w, r)
	})
}

// narrowed is one tenant's part of a node, for one request.
type narrowed struct {
	api.Source
	g      *Gateway
	tenant yr.Tenant
	known  map[yr.Job]bool
}

func (n narrowed) foreign(job yr.Job) bool {
	if _, ok := n.known[job]; !ok {
		n.known[job] = n.g.whoseHere("job", string(job)).Tenant != n.tenant
	}
	return n.known[job]
}

// Calls implements api.Source.
func (n narrowed) Calls() []yr.CallView {
	return slices.DeleteFunc(slices.Clone(n.Source.Calls()), func(v yr.CallView) bool { return n.foreign(v.Job) })
}

// Objects implements api.Source.
func (n narrowed) Objects() []yr.ObjectView {
	return slices.DeleteFunc(slices.Clone(n.Source.Objects()), func(v yr.ObjectView) bool { return n.foreign(v.Job) })
}

func (n narrowed) functions(withSecrets bool) (own []yr.Function) {
	if n.g.options.Functions == nil {
		return nil
	}
	for _, f := range n.g.options.Functions() {
		if u, _ := yr.ParseURN(f.URN); u.Tenant == n.tenant {
			if !withSecrets {
				f.Environment = nil
			}
			own = append(own, f)
		}
	}
	return own
}

const (
	resultOwners = "access/results/" // ID: the tenant whose token made the asynchronous call
	// resultKept is longer than any call and its result last.
	resultKept     = services.AsyncQueueTimeout + yr.MaxTimeout*time.Second + results.Retention
	recordsTimeout = 10 * time.Second
)

// rememberResult notes who made an asynchronous call, before the caller learns its ID.
func (g *Gateway) rememberResult(w http.ResponseWriter, r *http.Request, tenant yr.Tenant) http.ResponseWriter {
	kept := resultKept
	if timeout, ok := g.frontend.LongestTimeout(r); ok {
		kept += timeout - yr.MaxTimeout*time.Second
	}
	return &statusWriter{ResponseWriter: w, before: func(status int) error {
		if status != http.StatusAccepted {
			return nil
		}
		ctx, cancel := context.WithTimeout(r.Context(), recordsTimeout)
		defer cancel()
		id := w.Header().Get("X-Request-Id")
		if _, err := g.options.Records.Apply(ctx, durable.Txn{Do: []durable.Write{{Key: resultOwners + id, Value: []byte(tenant), TTL: kept}}}); err != nil {
			return yr.E("call", yr.Communication, "call %s was accepted and will run, but only the cluster's token can fetch its result: %v", id, err)
		}
		return nil
	}}
}

func (g *Gateway) checkResult(r scoped) error {
	const maxID = 128
	ctx, cancel := context.WithTimeout(r.Context(), recordsTimeout)
	defer cancel()
	id := strings.TrimPrefix(r.URL.Path, resultsPath)
	owner, found, err := g.options.Records.Get(ctx, resultOwners+id[:min(len(id), maxID)])
	switch {
	case err != nil:
		return yr.Wrap("find the result", yr.Communication, err)
	case !found:
		return yr.E("find the result", yr.ObjectNotFound, "async result not found: no token of tenant %s made a call %.80q", r.tenant, id)
	case yr.Tenant(owner.Value) != r.tenant:
		return answer.NotOwn(r.tenant, "call", id)
	}
	return nil
}
