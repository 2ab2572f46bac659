package gateway

import (
	"net/http"

	"github.com/prometheus/client_golang/prometheus"

	"yr/gateway/frontend"
	"yr/gateway/traces"
)

// registerTraces adds the routes and metrics of traces.
func (g *Gateway) registerTraces(mux *http.ServeMux, metrics prometheus.Registerer) {
	traces.Handler{Tracer: g.options.Tracer, Fan: g.fan}.Register(mux)
	metrics.MustRegister(g.options.Tracer)
}

// withTrace puts the trace that a request belongs to into its context. The frontend reads the headers of its calls itself.
func (g *Gateway) withTrace(next http.Handler) http.Handler {
	tracer := g.options.Tracer
	if tracer == nil {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !frontend.IsCall(r) {
			if caller := tracer.Caller(r.Header.Get("Traceparent"), r.Header.Get("X-Trace-Id")); !caller.IsZero() {
				r = r.WithContext(caller.Into(r.Context()))
			}
		}
		next.ServeHTTP(w, r)
	})
}
