package gateway

import (
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
)

// registerTraces adds the routes and metrics of traces.
func (g *Gateway) registerTraces(*http.ServeMux, prometheus.Registerer) {}

// withTrace puts the trace that a request belongs to into its context.
func (g *Gateway) withTrace(next http.Handler) http.Handler { return next }
