package gateway

import (
	"net/http"

	"yr/gateway/answer"
	"yr/gateway/frontend"
	"yr/pkg/yr"
)

// publicRoutes are all that the public port has: calls of functions and web applications, and with
// the token the results of asynchronous ones. They do not lead to the gateway's mux, so a route that
// is added there is not published. Neither a socket's owner nor Insecure counts for anything here.
func (g *Gateway) publicRoutes() http.Handler {
	absent := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		answer.Write(w, http.StatusNotFound, answer.Error{Code: yr.ParamInvalid, Message: "this port serves only calls of functions and web applications"})
	})
	calls, takeToken := g.frontend.InFront(absent), tokenTaker(g.options.Token)
	refusal := yr.E("authorize", yr.Unauthorized, "send the cluster's token as `Authorization: Bearer <token>`")
	known := g.frontend.WithSites(withBodyLimit(calls))
	anonymous := g.frontend.WithSites(withBodyLimit(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if frontend.IsCall(r) {
			calls.ServeHTTP(w, r)
		} else {
			absent(w, r)
		}
	})))
	return withWriteTimeout(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if noteTLS(r); takeToken(r) {
			known.ServeHTTP(w, r)
		} else {
			anonymous.ServeHTTP(w, r.WithContext(frontend.Anonymous(r.Context(), refusal)))
		}
	}))
}
