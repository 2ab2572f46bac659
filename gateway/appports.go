package gateway

import (
	"net"
	"net/http"

	"yr/gateway/frontend"
	"yr/gateway/httpapi"
	"yr/pkg/yr"
)

// appPortRoutes serves the ports of web applications, where every path is the application's. A private application
// admits the same callers as at the frontend's port. A public one may be behind a tunnel, so the owner of a connection
// gets no rights there.
func (g *Gateway) appPortRoutes() http.Handler {
	calls := g.withTrace(g.frontend.Wrap(http.NotFoundHandler()))
	private, public := g.withToken(!g.options.TokenAlways, calls), g.withToken(false, calls)
	return withWriteTimeout(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		port := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr).Port
		switch f := g.options.AppPorts.Function(port); {
		case f == nil:
			w.Header().Set("Connection", "close")
			httpapi.Write(w, http.StatusNotFound, httpapi.Error{
				Code: yr.ParamInvalid, Message: "no web application has this port now; `yr deploy` prints an application's URL",
			})
		case f.Service.Public:
			public.ServeHTTP(w, frontend.AtOwnPort(r, f))
		default:
			private.ServeHTTP(w, frontend.AtOwnPort(r, f))
		}
	}))
}
