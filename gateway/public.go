package gateway

import (
	"net/http"

	"yr/gateway/answer"
	"yr/gateway/frontend"
	"yr/pkg/yr"
)

// publicRoutes are all that the public port has: calls of functions and web applications, and with
// a token the results of asynchronous ones. They do not lead to the gateway's mux, so a route that
// is added there is not published. Neither a socket's owner nor Insecure counts for anything here.
func (g *Gateway) publicRoutes() http.Handler {
	absent := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		answer.Write(w, http.StatusNotFound, answer.Error{Code: yr.ParamInvalid, Message: "this port serves only calls of functions and web applications"})
	})
	calls, takeToken := g.frontend.InFront(absent), tokenTaker(g.options.Token)
	refusal := yr.E("authorize", yr.Unauthorized, "send the cluster's token as `Authorization: Bearer <token>`")
	return withWriteTimeout(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		noteTLS(r)
		isAdmin, shown, ctx := takeToken(r), takeTenantTokens(w, r), r.Context()
		known := isAdmin
		if shown.explicit != "" {
			_, err := g.options.Tokens.Verify(ctx, shown.explicit)
			known = err == nil
		}
		if !known {
			r = r.WithContext(frontend.Anonymous(ctx, refusal))
		}
		// Whether a cookie counts is known only behind WithSites, which makes a call of a request for an application's host.
		g.frontend.WithSites(withBodyLimit(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch token := shown.choose(r, isAdmin); {
			case token != "" && (frontend.IsCall(r) || frontend.IsResult(r)):
				g.serveTenant(w, r.WithContext(frontend.Anonymous(r.Context(), nil)), token, calls)
			case isAdmin || frontend.IsCall(r):
				keepTenantHeader(r)
				calls.ServeHTTP(w, r)
			default:
				absent(w, r)
			}
		}))).ServeHTTP(w, r)
	}))
}
