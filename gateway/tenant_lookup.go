package gateway

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"yr/gateway/api"
	"yr/gateway/fanout"
	"yr/gateway/httpapi"
	"yr/pkg/durable"
	"yr/pkg/functions"
	"yr/pkg/yr"
	"yr/workloads/services"
)

// Looks up the tenant of workers, jobs and asynchronous calls, which no session has made. Package access decides.

// TenantResolver looks up the tenants of a node's work. Its methods return "" for unknown IDs and jobs.
type TenantResolver interface {
	TenantOf(yr.ID) yr.Tenant
	TenantOfJob(yr.Job) yr.Tenant
}

const tenantLookupPath = "/yr/v1/whose"

// tenantLookup is one node's response to a tenant lookup.
type tenantLookup struct {
	Tenant yr.Tenant `json:"tenant,omitempty"`
	Worker string    `json:"worker,omitempty"` // in which an ended call or instance ran, perhaps on another node
}

func (g *Gateway) lookupTenantLocally(kind, id string) (found tenantLookup) {
	o := g.options
	if o.Owners == nil {
		return found
	}
	if kind == "job" {
		return tenantLookup{Tenant: o.Owners.TenantOfJob(yr.Job(id))}
	}
	if parsed, err := yr.ParseID(id); err == nil {
		found.Tenant = o.Owners.TenantOf(parsed)
		if found.Tenant == "" {
			e, _ := o.Source.Why(id)
			found.Worker = e.Worker
		}
	}
	return found
}

// lookupTenant asks this node, and the others if it does not know the tenant.
func (g *Gateway) lookupTenant(ctx context.Context, kind, id string) (found tenantLookup, unreachable []httpapi.Unreachable) {
	found = g.lookupTenantLocally(kind, id)
	if found.Tenant != "" {
		return found, nil
	}
	others, missed := g.fan.Others(ctx)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	unreachable = fanout.Get(ctx, g.fan, others, tenantLookupPath, url.Values{"kind": {kind}, "id": {id}}, func(_ yr.NodeView, response tenantLookup) {
		found = (tenantLookup{cmp.Or(found.Tenant, response.Tenant), cmp.Or(found.Worker, response.Worker)})
		if found.Tenant != "" {
			cancel()
		}
	})
	return found, append(missed, unreachable...)
}

// checkWork refuses an ID or a job that is not known to be the tenant's.
func (g *Gateway) checkWork(r tenantRequest, kind, id string) error {
	err := g.options.IDs.CheckWork(r.Context(), id, r.tenant, func(ctx context.Context) (yr.Tenant, error) {
		found, unreachable := g.lookupTenant(ctx, kind, id)
		if found.Tenant == "" && found.Worker != "" {
			found, unreachable = g.lookupTenant(ctx, kind, found.Worker)
		}
		if len(unreachable) > 0 {
			return found.Tenant, errors.New("not every node answered (" + unreachable[0].Reason + ")")
		}
		return found.Tenant, nil
	})
	return httpapi.AsForbidden(err)
}

// checkID checks the last segment of the path. Names are unique only within a tenant, so a name is replaced by its ID or URN.
func (g *Gateway) checkID(r tenantRequest) error {
	id := r.wildcard()
	if _, err := yr.ParseURN(id); err == nil {
		return r.ownsFunction(id)
	}
	if _, err := yr.ParseID(id); err == nil {
		if err := g.checkWork(r, "ID", id); yr.CodeOf(err) != yr.ObjectNotFound { // else it may be a name that looks like an ID
			return err
		}
	}
	own := g.resolveName(r.Context(), r.tenant, id)
	if own == "" {
		return g.checkWork(r, "ID", id)
	}
	dir := path.Dir(r.URL.EscapedPath()) + "/"
	r.URL.Path, r.URL.RawPath = dir+own, dir+url.PathEscape(own)
	return nil
}

func (g *Gateway) resolveName(ctx context.Context, tenant yr.Tenant, name string) string {
	if service, function, ok := strings.Cut(name, "/"); ok && g.options.Registry != nil {
		if f := g.options.Registry.Get(yr.URN{Tenant: tenant, Name: yr.ServiceName(service, function)}.Draft()); f != nil {
			return f.URN
		}
	}
	const limit = 100_000
	for _, v := range api.New(g.apiOptions()).AllInstances(ctx, limit).Items {
		if v.Tenant == tenant && v.Name == name {
			return v.ID.String()
		}
	}
	return ""
}

// withTenantLists implements ?tenant= for the lists whose entries have no tenant field. The parameter is passed on, so other
// nodes filter too.
func (g *Gateway) withTenantLists(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if p := r.URL.Path; p != "/yr/v1/calls" && p != "/yr/v1/objects" && p != "/yr/v1/functions" || r.URL.Query().Get("tenant") == "" {
			next.ServeHTTP(w, r)
			return
		}
		o := g.apiOptions()
		own := tenantSource{o.Source, g, yr.Tenant(r.URL.Query().Get("tenant")), map[yr.Job]bool{}}
		o.Source, o.Functions = own, func() []yr.Function { return own.functions(httpapi.SeesSecrets(r.Context())) }
		mux := http.NewServeMux()
		api.New(o).Register(mux)
		jsonErrors(mux).ServeHTTP(w, r)
	})
}

// tenantSource is a view of the node that shows only one tenant's entries. It lives for one request.
type tenantSource struct {
	api.Source
	g      *Gateway
	tenant yr.Tenant
	known  map[yr.Job]bool
}

func (n tenantSource) foreign(job yr.Job) bool {
	if _, ok := n.known[job]; !ok {
		n.known[job] = n.g.lookupTenantLocally("job", string(job)).Tenant != n.tenant
	}
	return n.known[job]
}

// Calls implements api.Source.
func (n tenantSource) Calls() []yr.CallView {
	return slices.DeleteFunc(slices.Clone(n.Source.Calls()), func(v yr.CallView) bool { return n.foreign(v.Job) })
}

// Objects implements api.Source.
func (n tenantSource) Objects() []yr.ObjectView {
	return slices.DeleteFunc(slices.Clone(n.Source.Objects()), func(v yr.ObjectView) bool { return n.foreign(v.Job) })
}

func (n tenantSource) functions(withSecrets bool) (own []yr.Function) {
	if n.g.options.Functions == nil {
		return nil
	}
	own = functions.OfTenant(n.g.options.Functions(), n.tenant)
	if !withSecrets {
		own = slices.Clone(own)
		for i := range own {
			own[i].Environment = nil
		}
	}
	return own
}

const (
	resultTenantsPrefix = "access/results/" // ID: the tenant whose token made the asynchronous call
	// resultTenantTTL is longer than any call and its result last.
	resultTenantTTL = services.AsyncQueueTimeout + yr.MaxTimeout*time.Second + functions.ResultRetention
	recordsTimeout  = 10 * time.Second
)

// recordResultTenant stores the tenant of an asynchronous call, before the caller receives its ID.
func (g *Gateway) recordResultTenant(w http.ResponseWriter, r *http.Request, tenant yr.Tenant) http.ResponseWriter {
	ttl := resultTenantTTL
	if timeout, ok := g.frontend.LongestTimeout(r); ok {
		ttl += timeout - yr.MaxTimeout*time.Second
	}
	return &statusWriter{ResponseWriter: w, before: func(status int) error {
		if status != http.StatusAccepted {
			return nil
		}
		ctx, cancel := context.WithTimeout(r.Context(), recordsTimeout)
		defer cancel()
		id := w.Header().Get("X-Request-Id")
		if _, err := g.options.Records.Apply(ctx, durable.Txn{Do: []durable.Write{{Key: resultTenantsPrefix + id, Value: []byte(tenant), TTL: ttl}}}); err != nil {
			return yr.E("call", yr.Communication, "call %s was accepted and will run, but only the cluster's token can fetch its result: %v", id, err)
		}
		return nil
	}}
}

func (g *Gateway) checkResult(r tenantRequest) error {
	const maxID = 128
	ctx, cancel := context.WithTimeout(r.Context(), recordsTimeout)
	defer cancel()
	id := strings.TrimPrefix(r.URL.Path, resultsPath)
	owner, found, err := g.options.Records.Get(ctx, resultTenantsPrefix+id[:min(len(id), maxID)])
	switch {
	case err != nil:
		return yr.Wrap("find the result", yr.Communication, err)
	case !found:
		return yr.E("find the result", yr.ObjectNotFound, "async result not found: no token of tenant %s made a call %.80q", r.tenant, id)
	case yr.Tenant(owner.Value) != r.tenant:
		return httpapi.WrongTenant(r.tenant, "call", id)
	}
	return nil
}
