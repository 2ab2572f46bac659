// Package frontend is the front door of openYuanrong's frontend: it turns HTTP requests into
// requests of workloads/services, on the node that has the function's queue. docs/services.md lists the routes.
package frontend

import (
	"context"
	"log"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync/atomic"

	"github.com/rs/zerolog"

	"yr/gateway/answer"
	"yr/gateway/within"
	"yr/pkg/durable"
	"yr/pkg/functions"
	"yr/pkg/telemetry"
	"yr/pkg/yr"
	"yr/workloads/ownership"
	"yr/workloads/services"
	"yr/workloads/services/results"
)

// CapabilitiesPath is asked by drivers before they connect, so it needs no token.
const CapabilitiesPath = "/serverless/v1/capabilities"

// Options of a Door.
type Options struct {
	Node     yr.Node
	Services *services.Services // nil: this node runs no functions
	Registry *functions.Registry
	Records  durable.Store
	Clients  *within.Clients
	Tracer   *telemetry.Tracer                                           // nil: nothing is traced
	Dial     func(ctx context.Context, address string) (net.Conn, error) // to the gateway of another node

	// TrustedProxies may say who their visitors are. If there are any, the same headers of others are dropped.
	TrustedProxies []netip.Prefix

	Access, Log zerolog.Logger
}

// Door answers the routes. New, Close.
type Door struct {
	Options
	metrics *metrics
	results results.Store

	nodes, apps, webhooks *http.Transport
	idle                  idleConns   // to applications of this node
	complaints            *log.Logger // of proxies

	life      context.Context
	later     *ownership.WorkItems // asynchronous calls; nil without Services
	accepting atomic.Int32         // further ones
}

// New makes a Door whose work in the background ends with life.
func New(life context.Context, o Options) *Door {
	d := &Door{
		Options: o, life: life, metrics: newMetrics(o.Registry),
		nodes: transport(o.Dial), apps: transport(dialApp), webhooks: &http.Transport{DisableKeepAlives: true},
		idle: idleConns{to: map[string][]*appConn{}}, complaints: log.New(o.Log, "", 0),
	}
	if o.Services != nil {
		d.results = results.Store{Records: o.Records, Member: o.Services.Member()}
		d.later = ownership.NewWorkItems(o.Services.Member(), callsPrefix, d.seeThrough)
		d.later.Open(d.mayHaveCalls, d.ownsCall)
	}
	return d
}

// Close waits until the results of the asynchronous calls that run are stored, or ctx ends.
func (d *Door) Close(ctx context.Context) {
	if d.later != nil {
		d.later.Close(ctx)
	}
	d.nodes.CloseIdleConnections()
	d.apps.CloseIdleConnections()
}

// Register adds the routes that have a pattern.
func (d *Door) Register(mux *http.ServeMux) {
	mux.HandleFunc("GET "+CapabilitiesPath, func(w http.ResponseWriter, _ *http.Request) {
		answer.JSON(w, fields{"dataSystem": fields{"dataSystemDeployed": true, "bypassDataSystem": false}})
	})
	mux.HandleFunc("GET /serverless/v1/stream/subscribe", d.subscribe)
	if d.Services == nil {
		return
	}
	mux.HandleFunc("POST /frontend/v1/instance/kill", d.kill)
	mux.HandleFunc("POST /serverless/v1/posix/instance/kill", d.kill)
	mux.HandleFunc("POST "+functionsPath+"/{urn}/sessions/{id}/interrupt", d.session)
	mux.HandleFunc("DELETE "+functionsPath+"/{urn}/sessions/{id}", d.session)
	d.registerContexts(mux)
}

// InFront serves the routes that have none, and leaves the rest to next. Nothing of which IsCall holds gets there.
func (d *Door) InFront(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name, isInvocation := invoked(r)
		result, isResult := strings.CutPrefix(r.URL.Path, resultsPath)
		switch isApp := strings.HasPrefix(r.URL.Path, appsPath); {
		case !isInvocation && !isApp && (!isResult || r.Method != http.MethodGet):
			next.ServeHTTP(w, r)
		case d.Services == nil:
			answer.NotOffered(w, "this node runs no functions; ask one that `yr start` has started")
		case isInvocation:
			d.invoke(w, r, name)
		case isApp:
			d.visit(w, r)
		default:
			d.result(w, r, result)
		}
	})
}

// fields are those of an answer.
type fields = map[string]any
