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

// maxContainerConnections bounds the HTTP connections of one container.
const maxContainerConnections = 256

// containerRoutes matches the patterns of the routes that start no code outside of containers.
var containerRoutes = regexp.MustCompile(`^GET |^\w+ (` + httpapi.TasksPath + `|(/yr/v1)?/actors|/api/packages|/direct/|` + httpapi.SandboxesPath + `(/\{id\}(/pause|/resume)?)?$)`)

// ServeContainer serves the API to a contained worker, as to a developer of its tenant, until the listener is closed.
// Unless tenants are isolated, the worker cannot submit jobs or deploy services, which would run outside of containers.
func (g *Gateway) ServeContainer(ctx context.Context, l net.Listener, from httpapi.Container, isolated bool) {
	grant := &tokens.Grant{Life: ctx}
	grant.ID, grant.Tenant, grant.Role = "worker-"+from.Worker.String(), from.Tenant, tokens.Developer
	handler := withBodyLimit(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch pattern := g.ruleOf(r).pattern; {
		case pattern == "POST "+httpapi.TasksPath+"/news", pattern == "GET "+httpapi.TasksPath+"/pulse": // a report has the worker's own key
			g.handler.ServeHTTP(w, r)
		case pattern == "GET "+sessionPath:
			httpapi.Fail(w, httpapi.Forbidden("a container opens sessions only on its own socket"))
		case isolated || frontend.IsCall(r) || containerRoutes.MatchString(pattern):
			g.serveGrant(w, r.WithContext(httpapi.WithContainer(r.Context(), from)), grant, g.handler)
		default:
			httpapi.Fail(w, httpapi.Forbidden("a container may use %s %.200s only with values.containers.isolate_tenants", r.Method, r.URL.Path))
		}
	}))
	if from.Tenant == yr.DefaultTenant { // the tenant of Multinode's projects
		handler = g.withMultinode(true, handler)
	}
	s := &http.Server{
		Handler:        handler,
		MaxHeaderBytes: maxHeaderBytes, ReadHeaderTimeout: readHeaderTimeout, ErrorLog: complaints(g.options.Log), ConnContext: rememberConn,
		ConnState: noteState,
	}
	_ = s.Serve(bound(l, maxContainerConnections))
	_ = s.Close()
}
