package gateway

import (
	"net"
	"net/http"

	"yr/gateway/frontend"
	"yr/gateway/httpapi"
	"yr/pkg/yr"
)

// Redirect is the plain HTTP port beside a public port with ACME. The zero value means that there is none.
type Redirect struct {
	Listener net.Listener
	Handler  http.Handler
}

// publicRoutes serves the public port: calls of functions and web applications, and with a token the results of asynchronous
// calls. It bypasses the gateway's mux, so new routes are not exposed by accident. The socket's owner and Insecure grant nothing
// here.
func (g *Gateway) publicRoutes() http.Handler {
	notFound := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		httpapi.Write(w, http.StatusNotFound, httpapi.Error{Code: yr.ParamInvalid, Message: "this port serves only calls of functions and web applications"})
	})
	calls, takeToken := g.frontend.Wrap(notFound), tokenTaker(g.options.ring())
	denial := yr.E("authorize", yr.Unauthorized, "send the cluster's token as `Authorization: Bearer <token>`")
	return withWriteTimeout(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		noteTLS(r)
		isAdmin, carried, ctx := takeToken(r), takeTenantTokens(w, r), r.Context()
		known := isAdmin
		if carried.explicit != "" {
			_, err := g.options.Tokens.Verify(ctx, carried.explicit)
			known = err == nil
		}
		if !known {
			r = r.WithContext(frontend.Anonymous(ctx, denial))
		}
		// Choose the token after WithSites, which turns a request for an application's host into a call: cookies apply only to
		// calls.
		g.frontend.WithSites(withBodyLimit(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch token := carried.choose(r, isAdmin); {
			case token != "" && (frontend.IsCall(r) || frontend.IsResult(r)):
				g.serveTenant(w, r.WithContext(frontend.Anonymous(r.Context(), nil)), token, calls)
			case isAdmin || frontend.IsCall(r):
				keepTenantHeader(r)
				calls.ServeHTTP(w, r)
			default:
				notFound(w, r)
			}
		}))).ServeHTTP(w, r)
	}))
}
