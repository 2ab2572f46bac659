// Package frontend serves the API of openYuanrong's frontend. It turns HTTP requests into requests of workloads/services, on the
// node that owns the function's queue. docs/service-reference.md lists the routes.
package frontend

import (
	"context"
	"log"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/rs/zerolog"

	"yr/gateway/frontend/spool"
	"yr/gateway/httpapi"
	"yr/pkg/durable"
	"yr/pkg/functions"
	"yr/pkg/httpclient"
	"yr/pkg/quota"
	"yr/pkg/retry"
	"yr/pkg/share"
	"yr/pkg/space"
	"yr/pkg/telemetry"
	"yr/pkg/yr"
	sdk "yr/sdk/go/yr"
	"yr/workloads/ownership"
	"yr/workloads/services"
	"yr/workloads/services/results"
)

// CapabilitiesPath is read by drivers before they connect, so it needs no token.
const CapabilitiesPath = "/serverless/v1/capabilities"

// Options of a Handler.
type Options struct {
	Node     yr.Node
	Services *services.Services // nil: this node runs no functions
	Registry *functions.Registry
	Records  durable.Store
	Client   func(context.Context, yr.Tenant) (*sdk.Client, error) // the tenant's shared client; not to be closed
	Tracer   *telemetry.Tracer                                     // nil: nothing is traced
	Dial     httpclient.Dial                                       // to the gateway of another node

	// TrustedProxies may set the X-Forwarded headers. If the list is not empty, those headers are dropped from all other peers.
	TrustedProxies []netip.Prefix

	Folders

	Access, Log zerolog.Logger
}

// Folders are the places on the node's disk that a Handler uses.
type Folders struct {
	AppsDir   string      // has the working directories of applications
	BufferDir string      // takes the buffered bodies
	Space     *space.Disk // of BufferDir; may be nil
}

// Handler serves the routes. It must be closed.
type Handler struct {
	Options
	metrics *metrics
	results results.Store

	nodes, apps, webhooks  *http.Client
	commands, commandsOnce *http.Client // see transportTo
	idle                   idleConns    // to applications of this node
	errorLog               *log.Logger  // for the reverse proxies

	spool          *spool.Spool
	fullBuffersLog zerolog.Logger // takes one line in each fullBuffersLogInterval
	fileNodes      sync.Map       // the addresses of nodes with lasting folders, by yr.Node, until a request fails

	// stopGrace ends services.CloseGrace after ctx, or at Close. Forwarded requests outlive ctx until then.
	stopGrace    context.Context
	endStopGrace context.CancelFunc

	ctx        context.Context
	asyncCalls *ownership.WorkItems // asynchronous calls; nil without Services
	accepting  atomic.Int32         // asynchronous calls that are being stored
}

// New returns a Handler whose background work ends with ctx.
func New(ctx context.Context, o Options) *Handler {
	h := &Handler{
		Options: o, ctx: ctx, metrics: newMetrics(o.Registry),
		nodes: newProxyClient(o.Dial), apps: newProxyClient(dialApp), webhooks: httpclient.New(httpclient.Options{}),
		commands: newCommandClient(), commandsOnce: httpclient.New(httpclient.Options{Dial: dialApp, DialTimeout: dialTimeout}),
		idle: idleConns{to: map[context.Context][]*appConn{}}, errorLog: log.New(o.Log, "", 0),
		spool:          spool.New(o.BufferDir, o.Space),
		fullBuffersLog: o.Log.Sample(&zerolog.BurstSampler{Burst: 1, Period: fullBuffersLogInterval}),
	}
	h.stopGrace, h.endStopGrace = context.WithCancel(context.WithoutCancel(ctx))
	context.AfterFunc(ctx, func() {
		retry.Sleep(h.stopGrace, services.CloseGrace)
		h.endStopGrace()
	})
	if o.Services != nil {
		h.results = results.Store{Records: o.Records, Member: o.Services.Member()}
		h.asyncCalls = ownership.NewWorkItems(o.Services.Member(), callsPrefix, h.runAsync)
		h.asyncCalls.Meter = o.Services.Member().Shares.Meter(quota.AsyncCalls, share.Fixed(maxAsync))
		h.asyncCalls.TenantOf = tenantOfCall
		h.asyncCalls.Open(h.mayHaveCalls, h.ownsCall)
		transfers := yr.Remainder{What: "a visitor's upload or download", Reason: "the node has buffered a part of it"}
		o.Services.Member().AddDrainBlocker(transfers, h.spool.InUse)
	}
	return h
}

// Close waits until the results of the asynchronous calls that run are stored, or ctx ends.
func (h *Handler) Close(ctx context.Context) {
	h.endStopGrace()
	if h.asyncCalls != nil {
		h.asyncCalls.Close(ctx)
	}
	h.nodes.CloseIdleConnections()
	h.commands.CloseIdleConnections()
	h.apps.CloseIdleConnections()
}

// Register adds the routes that have a pattern.
func (h *Handler) Register(mux *http.ServeMux) {
	mux.HandleFunc("GET "+CapabilitiesPath, func(w http.ResponseWriter, _ *http.Request) {
		httpapi.JSON(w, fields{"dataSystem": fields{"dataSystemDeployed": true, "bypassDataSystem": false}})
	})
	mux.HandleFunc("GET /serverless/v1/stream/subscribe", h.subscribe)
	if h.Services == nil {
		return
	}
	mux.HandleFunc("POST /frontend/v1/instance/kill", h.kill)
	mux.HandleFunc("POST /serverless/v1/posix/instance/kill", h.kill)
	mux.HandleFunc("POST "+functionsPath+"/{urn}/sessions/{id}/interrupt", h.session)
	mux.HandleFunc("DELETE "+functionsPath+"/{urn}/sessions/{id}", h.session)
	h.registerContexts(mux)
}

// Wrap serves the routes that no mux pattern can express, and passes other requests to next. A request for which IsCall is
// true never reaches next.
func (h *Handler) Wrap(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name, isInvocation := invokedName(r)
		result, isResult := strings.CutPrefix(r.URL.Path, ResultsPath)
		switch isApp := strings.HasPrefix(r.URL.Path, appsPath); {
		case !isInvocation && !isApp && (!isResult || r.Method != http.MethodGet):
			next.ServeHTTP(w, r)
		case h.Services == nil:
			httpapi.NotOffered(w, "this node runs no functions; ask one that `yr start` has started")
		case isInvocation:
			h.invoke(w, r, name)
		case isApp:
			h.serveApp(w, r)
		default:
			h.result(w, r, result)
		}
	})
}

// fields is a JSON object.
type fields = map[string]any
