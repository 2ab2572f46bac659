package gateway

import (
	"context"
	"net"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"

	"yr/gateway/api"
	"yr/gateway/dashboard"
	"yr/gateway/dashboard/rest"
	"yr/gateway/frontend"
	"yr/gateway/httpapi"
	"yr/gateway/usage"
	"yr/pkg/yr"
)

// Dashboard configures the dashboard.
type Dashboard struct {
	Listeners []net.Listener
	URL       string // empty if this node serves none

	Summary    func() yr.Summary           // nil: the node has none of the dashboard's routes
	Memory     func() (free, total uint64) // of the machine; nil: no history is recorded
	Prometheus rest.Prometheus

	// Set by the gateway while it opens.
	recorder *usage.Recorder
	site     *dashboard.Dashboard
}

// registerDashboard adds the routes that the dashboard needs to those of every listener.
func (g *Gateway) registerDashboard(mux *http.ServeMux, own *api.API) {
	o, d := g.options, &g.options.Dashboard
	if d.Summary == nil {
		return
	}
	// Separate registries, so that gathering one does not collect the other.
	requests := prometheus.NewRegistry()
	var tasks func() (waiting, running int)
	if o.Services != nil {
		requests.MustRegister(g.frontend.RecentMetrics())
	}
	if o.Tasks != nil {
		tasks = o.Tasks.Totals
	}
	d.recorder = usage.New(usage.Options{Node: o.Source.Node, Memory: d.Memory, Requests: requests, Exists: g.frontend.IsRegistered})
	aggregates := api.Aggregates{API: own, Summary: d.Summary, Recorder: d.recorder, Tasks: tasks}
	aggregates.Register(mux)

	handler := rest.Handler{API: aggregates, Nodes: g.nodes(), Prometheus: d.Prometheus}
	if handler.Nodes == nil {
		handler.Nodes = func(context.Context) ([]yr.NodeView, error) { return []yr.NodeView{o.Source.Node()}, nil }
	}
	if o.Submitted != nil {
		handler.Submission = o.Submitted.Get
	}
	handler.Register(mux)

	d.site = dashboard.New(dashboard.Options{URL: d.URL, Insecure: o.Insecure, Fan: g.fan, IsCall: frontend.IsCall})
	mux.HandleFunc("GET "+httpapi.DashboardPath, d.site.Locate)
	mux.HandleFunc("POST "+httpapi.DashboardLinksPath, d.site.MakeLink)
}

// openDashboard serves the dashboard. authorized has every route, behind the check of tokens.
func (g *Gateway) openDashboard(ctx context.Context, authorized http.Handler) {
	d := g.options.Dashboard
	if d.site == nil {
		return
	}
	d.site.Open(authorized)
	if d.Memory != nil {
		g.serving.Go(func() { d.recorder.Run(ctx) })
	}
	for _, l := range d.Listeners {
		g.serveOnly(ctx, l, withBodyLimit(d.site), false)
	}
}
