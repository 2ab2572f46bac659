package gateway

import (
	"context"
	"net"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"

	"yr/gateway/api"
)

// Dashboard is where the dashboard is served.
type Dashboard struct {
	Listeners []net.Listener
}

// registerDashboard adds the routes that the dashboard needs to those of every listener.
func (g *Gateway) registerDashboard(*http.ServeMux, *api.API, prometheus.Gatherer) {}

// openDashboard serves the dashboard. authorized has every route, behind the check of tokens.
func (g *Gateway) openDashboard(life context.Context, authorized http.Handler) {
	_, _ = life, authorized
}
