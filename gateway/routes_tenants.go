package gateway

// The routes that manage tenants, and the connections in memory over which their handler uses the other routes.

import (
	"context"
	"net"
	"net/http"

	"yr/gateway/client"
	"yr/gateway/httpapi"
	"yr/gateway/nodeclient"
	tenantsapi "yr/gateway/tenants"
	"yr/pkg/yr"
)

func tenantRows() []rule {
	const one = httpapi.TenantsPath + "/{name}"
	return []rule{
		lists[httpapi.TenantView](row("GET "+httpapi.TenantsPath, view, filtered, "Tenants, with their quotas and use.")),
		row("PATCH "+one, admin, clusterWide, "Suspend or resume a tenant, or change its quota.").
			takes(httpapi.TenantChange{}).returns(httpapi.TenantView{}),
		row("DELETE "+one, admin, clusterWide, "Remove a tenant with all that it has stored.").returns(httpapi.TenantRemoval{}),
		row("DELETE "+one+"/files", admin, clusterWide, "A node deletes its files of a tenant that is being removed.").returns(object{}),
	}
}

func (g *Gateway) registerTenants(mux *http.ServeMux) {
	o := g.options
	if o.Tenants == nil {
		return
	}
	handler := &tenantsapi.Handler{
		Node: o.TenantsNode, Registry: o.Tenants, Tokens: o.Tokens, Records: o.Records, Packages: o.Packages, Actors: o.Actors,
		Fan: g.fan, Self: o.Source.Node().ID, API: g.apiAs, SDK: g.clients.ForTenant,
	}
	handler.RemoveFiles = func(ctx context.Context, tenant yr.Tenant) error {
		g.clients.CloseTenant(tenant)
		return o.TenantsNode.RemoveFiles(ctx, tenant)
	}
	handler.Register(mux)
}

// apiAs implements tenantsapi.Handler.API.
func (g *Gateway) apiAs(tenant yr.Tenant) (_ *client.Client, stop func()) {
	grant := workerGrant(context.Background(), "", tenant)
	server := &http.Server{ReadHeaderTimeout: readHeaderTimeout, ErrorLog: complaints(g.options.Log)}
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if tenant != "" {
			r = r.WithContext(httpapi.WithCaller(r.Context(), &grant.Token))
			if err := g.authorize(r, g.ruleOf(r), grant); err != nil {
				httpapi.Fail(w, err)
				return
			}
		}
		g.handler.ServeHTTP(w, r)
	})
	listener := newHandedListener()
	go func() { _ = server.Serve(listener) }() // until stop
	pool := nodeclient.NewPool(func(context.Context, string) (net.Conn, error) {
		ours, theirs := net.Pipe()
		listener.hand(theirs)
		return ours, nil
	}, "")
	return client.Over(pool.At("localhost:80")), func() { _ = server.Close() }
}
