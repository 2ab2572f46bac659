package gateway

import (
	"context"
	"net"
	"net/http"

	"yr/pkg/tokens"
	"yr/pkg/yr"
)

// maxContainerConnections bounds the HTTP connections of one container.
const maxContainerConnections = 256

// ServeContainer serves the API to a contained worker, as to a developer of its tenant, until the listener is closed.
func (g *Gateway) ServeContainer(ctx context.Context, l net.Listener, tenant yr.Tenant, worker yr.ID) {
	grant := &tokens.Grant{Life: ctx}
	grant.ID, grant.Tenant, grant.Role = "worker-"+worker.String(), tenant, tokens.Developer
	s := &http.Server{
		Handler:        withBodyLimit(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { g.serveGrant(w, r, grant, g.handler) })),
		MaxHeaderBytes: maxHeaderBytes, ReadHeaderTimeout: readHeaderTimeout, ErrorLog: complaints(g.options.Log), ConnContext: rememberConn,
	}
	_ = s.Serve(bound(l, maxContainerConnections))
	_ = s.Close()
}
