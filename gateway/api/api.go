// Package api is yr's own HTTP interface, /yr/v1/...: what the command line and
// scripts ask a node. docs/http.md lists the routes.
package api

import (
	"context"
	"net/http"

	"github.com/rs/zerolog"

	"yr/gateway/fanout"
	"yr/gateway/httpapi"
	"yr/gateway/logs"
	"yr/pkg/images"
	"yr/pkg/telemetry"
	"yr/pkg/yr"
)

// Source is where the answers come from: the agent of this node. The views are
// copies; every method may be called by many at once, and returns soon unless it has a
// context.
type Source interface {
	Node() yr.NodeView
	Instances() []yr.InstanceView
	EndedInstances() []yr.InstanceView
	Calls() []yr.CallView
	Objects() []yr.ObjectView
	Groups() []yr.GroupView
	// Streams lists the first of those that live here. An empty filter selects all.
	Streams(tenant yr.Tenant, name, state string, limit int) (page []yr.StreamView, total int)
	Remainders() []yr.Remainder // what keeps this node from being empty
	Why(id string) (yr.Explanation, bool)
	Holders() []yr.Holding
	Counters() map[string]uint64
	Check() error // returns the invariants that are broken, and takes time proportional to the node's data
	DeleteSubscription(ctx context.Context, tenant yr.Tenant, stream, name string) error
	DeleteStream(ctx context.Context, tenant yr.Tenant, name string) error
}

// Job is what the output of a job is followed by.
type Job interface {
	Nodes() []yr.Node // others where it has or had workers
	Over() bool       // nothing of it will print any more
}

// Options of the API.
type Options struct {
	FrontendURL, PublicURL string // where this node serves functions; may be empty

	Source    Source
	Functions func() []yr.Function // registered ones; nil: there are none
	Services  Services             // nil: this node runs none
	Cluster   Cluster              // nil: this node is alone
	Fan       *fanout.Fan          // asks the other nodes
	Jobs      func(yr.Job) (Job, bool)
	Endpoint  httpapi.Endpoint
	LogDir    string
	// WorkerDir holds a file WORKER.json for each worker that lives; "": the ones
	// that are listed live.
	WorkerDir string

	StoredLogs *logs.Collector // nil without records
	Config     func() any      // the merged configuration, without secrets; nil: not offered
	Log        zerolog.Logger

	Images *images.Cache // nil: this node runs no containers
	Mover  Mover

	Devices    func() []yr.DeviceView    // of the cluster, on the node that keeps their table; nil: none
	MemoryUsed func() map[string]float64 // MB of each worker that runs here; nil: not known

	RecordedSandboxes httpapi.RecordedSandboxes

	// Vacate moves the applications with lasting folders off a node, or refuses its drain. It may be nil.
	Vacate func(_ context.Context, _ yr.Node, tell func(note string)) error
}

// API answers the routes.
type API struct {
	options Options
	logs    logs.Reader
}

// New makes an API.
func New(o Options) *API {
	a := &API{options: o}
	a.logs = logs.Reader{Dir: o.LogDir, Alive: a.alive}
	return a
}

// Register adds the routes to mux.
func (a *API) Register(mux *http.ServeMux) {
	mux.HandleFunc("GET /yr/v1/endpoint", a.endpoint)
	mux.HandleFunc("GET /yr/v1/nodes", a.nodes)
	a.registerCluster(mux)
	a.registerMoves(mux)
	mux.HandleFunc("GET /yr/v1/instances", a.instances)
	mux.HandleFunc("GET /yr/v1/workers", a.workers)
	mux.HandleFunc("GET /yr/v1/sandboxes", a.sandboxes)
	mux.HandleFunc("GET "+memoryPath, a.memory)
	mux.HandleFunc("GET /yr/v1/calls", a.calls)
	mux.HandleFunc("GET /yr/v1/objects", a.objects)
	mux.HandleFunc("GET /yr/v1/functions", a.functions)
	mux.HandleFunc("GET /yr/v1/services", a.services)
	mux.HandleFunc("GET /yr/v1/services/logs", a.serviceLogs)
	mux.HandleFunc("GET /yr/v1/services/logs/history", httpapi.JSONHandler(a.logHistory))
	mux.HandleFunc("GET /yr/v1/groups", a.groups)
	mux.HandleFunc("GET /yr/v1/devices", a.devices)
	mux.HandleFunc("GET "+httpapi.ImagesPath, a.images)
	mux.HandleFunc("POST "+httpapi.ImagesPath, httpapi.JSONHandler(a.changeImage))
	mux.HandleFunc("DELETE "+httpapi.ImagesPath, httpapi.JSONHandler(a.changeImage))
	mux.HandleFunc("GET /yr/v1/streams", a.streams)
	mux.HandleFunc("DELETE /yr/v1/streams", httpapi.JSONHandler(a.deleteStream))
	mux.HandleFunc("DELETE /yr/v1/streams/subscriptions", httpapi.JSONHandler(a.deleteSubscription))
	mux.HandleFunc("GET /yr/v1/why/{id}", a.why)
	mux.HandleFunc("GET /yr/v1/logs/{id}", a.log)
	mux.HandleFunc("POST /yr/v1/output/{job}", a.output)
	mux.HandleFunc("GET /yr/v1/worker/{id}", a.workerOfID)
	mux.HandleFunc("GET /yr/v1/counters", a.counters)
	mux.HandleFunc("GET /yr/v1/load", a.load)
	mux.HandleFunc("GET /yr/v1/config", a.config)
	mux.HandleFunc("GET /yr/v1/debug/counters", a.debugCounters)
	mux.HandleFunc("GET /yr/v1/debug/check", a.debugCheck)
	mux.HandleFunc("POST /yr/v1/debug/gc", a.debugGC)
	mux.HandleFunc("GET /yr/v1/debug/loglevel", a.logLevel)
	mux.HandleFunc("POST /yr/v1/debug/loglevel", a.setLogLevel)
}

func (a *API) endpoint(w http.ResponseWriter, _ *http.Request) {
	httpapi.JSON(w, a.options.Endpoint)
}

func (a *API) nodes(w http.ResponseWriter, r *http.Request) {
	if a.options.Cluster == nil {
		page(w, r, []yr.NodeView{a.options.Source.Node()})
		return
	}
	nodes, err := a.options.Cluster.Nodes(r.Context())
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	page(w, r, nodes)
}

func (a *API) counters(w http.ResponseWriter, _ *http.Request) {
	httpapi.JSON(w, a.options.Source.Counters())
}

func (a *API) config(w http.ResponseWriter, _ *http.Request) {
	if a.options.Config == nil {
		httpapi.NotOffered(w, "this daemon does not show its configuration; use `yr config dump`")
		return
	}
	httpapi.JSON(w, a.options.Config())
}

func (a *API) logLevel(w http.ResponseWriter, _ *http.Request) {
	httpapi.JSON(w, map[string]string{"level": telemetry.Level()})
}

// setLogLevel changes the level of the daemon's logs: ?level=DEBUG.
func (a *API) setLogLevel(w http.ResponseWriter, r *http.Request) {
	before := telemetry.Level()
	level := r.URL.Query().Get("level")
	if level == "" {
		httpapi.Fail(w, yr.E("log level", yr.ParamInvalid, "say which: ?level=DEBUG, INFO, WARN or ERROR"))
		return
	}
	if err := telemetry.SetLevel(level); err != nil {
		httpapi.Fail(w, err)
		return
	}
	a.options.Log.Info().Str("before", before).Str("now", telemetry.Level()).Msg("log level changed")
	a.logLevel(w, r)
}

func page[T any](w http.ResponseWriter, r *http.Request, all []T) {
	part, err := httpapi.Cut(r.URL.Query(), all)
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	httpapi.JSON(w, part)
}

func unknown(op, id string) error {
	return yr.E(op, yr.ObjectNotFound, "nothing here is called %.80q; `yr list instances`, `yr list calls` and `yr list objects` show what is", id)
}
