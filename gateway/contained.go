package gateway

import (
	"context"
	"net"
	"net/http"
	"regexp"

	"yr/gateway/frontend"
	"yr/gateway/httpapi"
	"yr/pkg/tokens"
	"yr/pkg/yr"
)

// The API on the sockets of workers, where the socket says who asks.

const (
	// maxContainerConnections bounds the HTTP connections of one container.
	maxContainerConnections = 256
	// maxTenantConnections bounds those of all plain workers of one tenant on a node.
	maxTenantConnections = 4096
)

// containerRoutes matches the patterns of the routes that start no code outside of containers.
var containerRoutes = regexp.MustCompile(`^GET |^\w+ (` + httpapi.TasksPath + `|(/yr/v1)?/actors|/api/packages|/direct/|` + httpapi.SandboxesPath + `(/\{id\}(/pause|/resume)?)?$)`)

// ServeContainer serves the API to a contained worker, as to a developer of its tenant, until the listener is closed.
// Unless tenants are isolated, the worker cannot submit jobs or deploy services, which would run outside of containers.
func (g *Gateway) ServeContainer(ctx context.Context, l net.Listener, from httpapi.Container, isolated bool) {
	grant := workerGrant(ctx, "worker-"+from.Worker.String(), from.Tenant)
	g.serveWorkers(bound(l, maxContainerConnections), from.Tenant, func(w http.ResponseWriter, r *http.Request) {
		if isolated || frontend.IsCall(r) || containerRoutes.MatchString(g.ruleOf(r).pattern) {
			g.serveGrant(w, r.WithContext(httpapi.WithContainer(r.Context(), from)), grant, g.handler)
		} else {
			httpapi.Fail(w, httpapi.Forbidden("a container may use %s %.200s only with values.containers.isolate_tenants", r.Method, r.URL.Path))
		}
	})
}

// ServeTenant serves the API to a tenant's plain workers, as to a developer of that tenant, until the listener is closed.
func (g *Gateway) ServeTenant(ctx context.Context, l net.Listener, tenant yr.Tenant) {
	grant := workerGrant(ctx, "worker of "+string(tenant), tenant)
	g.serveWorkers(bound(l, maxTenantConnections), tenant, func(w http.ResponseWriter, r *http.Request) {
		if token := takeTenantTokens(w, r).choose(r, false); token != "" {
			g.serveTenant(w, r, token, g.handler)
		} else {
			g.serveGrant(w, r, grant, g.handler)
		}
	})
}

func workerGrant(ctx context.Context, who string, tenant yr.Tenant) *tokens.Grant {
	grant := &tokens.Grant{Life: ctx}
	grant.ID, grant.Tenant, grant.Role = who, tenant, tokens.Developer
	return grant
}

// serveWorkers serves a socket of workers. It passes all but their own routes to asTenant.
func (g *Gateway) serveWorkers(l net.Listener, tenant yr.Tenant, asTenant http.HandlerFunc) {
	handler := withBodyLimit(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch g.ruleOf(r).pattern {
		case "POST " + httpapi.TasksPath + "/news", "GET " + httpapi.TasksPath + "/pulse": // a report has the worker's own key
			g.handler.ServeHTTP(w, r)
		case "GET " + sessionPath:
			httpapi.Fail(w, httpapi.Forbidden("a worker opens sessions only on its own socket"))
		default:
			asTenant(w, r)
		}
	}))
	if tenant == yr.DefaultTenant { // the tenant of Multinode's projects
		handler = g.withMultinode(true, handler)
	}
	s := &http.Server{
		Handler:        handler,
		MaxHeaderBytes: maxHeaderBytes, ReadHeaderTimeout: readHeaderTimeout, ErrorLog: complaints(g.options.Log), ConnContext: rememberConn,
		ConnState: noteState,
	}
	_ = s.Serve(l)
	_ = s.Close()
}
