// Package gateway is the daemon's HTTP server. Behind it stand the front doors,
// one package each; in front of them it checks who asks, and bounds what they ask.
//
// The same routes are served on three kinds of listeners. On the Unix socket the
// kernel says who asks: the daemon's user or root. On TCP every request carries
// the cluster's token or a tenant's, with the exceptions of auth.go. routes.go says who may use each route.
// Other nodes have proved who they are before their connection gets here.
// The public port has routes of its own, in public.go.
package gateway

import (
	"context"
	"errors"
	"log"
	"net"
	"net/http"
	"net/http/pprof"
	"net/netip"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"yr/gateway/api"
	applicationsapi "yr/gateway/applications"
	"yr/gateway/fanout"
	"yr/gateway/frontend"
	"yr/gateway/httpapi"
	"yr/gateway/iam"
	jobsapi "yr/gateway/jobs"
	"yr/gateway/logs"
	"yr/gateway/meta"
	packagesapi "yr/gateway/packages"
	"yr/gateway/sandboxes"
	"yr/gateway/scheduler"
	"yr/gateway/spawn"
	tenantsapi "yr/gateway/tenants"
	triggersapi "yr/gateway/triggers"
	"yr/pkg/access"
	"yr/pkg/audit"
	"yr/pkg/backupset"
	"yr/pkg/config"
	"yr/pkg/descriptors"
	"yr/pkg/durable"
	"yr/pkg/functions"
	"yr/pkg/images"
	"yr/pkg/packages"
	"yr/pkg/quota"
	"yr/pkg/share"
	"yr/pkg/telemetry"
	"yr/pkg/tenants"
	"yr/pkg/tokens"
	"yr/pkg/yr"
	"yr/sdk/go/session"
	"yr/workloads/actors"
	"yr/workloads/applications"
	"yr/workloads/jobs"
	contained "yr/workloads/sandboxes"
	"yr/workloads/services"
	"yr/workloads/services/ports"
	"yr/workloads/tasks/controller"
	"yr/workloads/triggers"
)

// The bounds of a request. A slow or hostile client costs at most one connection.
const (
	maxHeaderBytes    = 32 << 10
	maxBodyBytes      = 1 << 20
	maxConnections    = 16384 // of each listener; more wait to be accepted
	readHeaderTimeout = 5 * time.Second
	readTimeout       = 30 * time.Second
	writeTimeout      = 60 * time.Second // of each write to TCP
	idleTimeout       = 2 * time.Minute
)

// Options of a Gateway.
type Options struct {
	Tenants     *tenants.Registry // nil: no tenant is suspended
	TenantsNode tenantsapi.Node   // set with Tenants

	Sandboxes *contained.Sandboxes // nil only in tests and simulations that use no sandbox with an image

	Source    api.Source     // what lists show of the agent
	Node      session.Node   // the way to it for front doors that do what programs do
	Unix      net.Listener   // api.sock; nil: none
	TCP       []net.Listener // each serves everything but /debug/pprof
	Public    []net.Listener // each serves nothing but calls
	Redirect  Redirect       // sends visitors to Public
	AppPorts  *ports.Ports   // each serves one web application; nil: none
	Multinode net.Listener   // serves nothing but that door; nil: none

	Cluster Cluster // nil: this node is alone
	// Peers yields the connections that other nodes make with their Dial. Who is at
	// the other end is known, so no token is asked for. Where there is none, nodes
	// ask each other on TCP, with the token. Both or neither are set.
	Peers net.Listener
	Dial  func(ctx context.Context, address string) (net.Conn, error)

	// Sessions takes connections on which drivers of other machines, who were let in, speak to the agent; nil: none may.
	Sessions func(net.Conn)
	// SessionsAs does the same for drivers that have proved a tenant's token.
	SessionsAs func(net.Conn, *tokens.Grant)

	// These three are nil in a cluster without masters, which has no tokens of tenants.
	Tokens *tokens.Store
	Audit  *audit.Log
	Owners TenantResolver
	// IDs decides which IDs a tenant may use. It may be nil.
	IDs *access.Owners

	Token     string // of the cluster; may be empty only with Insecure
	TokenFile string // where a person finds it, for the message of 401
	Insecure  bool   // TCP asks for no token
	// TokenAlways: the daemon's own user too needs it for services and jobs.
	TokenAlways bool
	ClusterTLS  bool // clients' certificates are from the cluster's authority, so a driver with one needs no token
	Guests      bool // the permissions of the Unix socket say who may use it

	Ring        tokens.RingSource // nil: Token is never replaced
	Credentials Credentials       // nil: the node has none of its own

	Edition Edition // nil: the node has the oldest defaults, and no routes about editions

	Settings Settings // nil: the node has no routes about the cluster's settings

	Jobs      func(yr.Job) (api.Job, bool) // that have workers or a driver here
	Endpoint  httpapi.Endpoint
	LogDir    string
	Functions func() []yr.Function // registered ones; nil: there are none
	// WorkerDir holds a file WORKER.json for each worker of this node that lives.
	WorkerDir string

	StoredLogs *logs.Collector // nil without records
	Config     func() any      // the merged configuration without secrets, for GET /yr/v1/config

	Devices    func() []yr.DeviceView // device objects; nil: none
	Images     *images.Cache          // nil: this node runs no containers
	Mover      api.Mover
	MemoryUsed func() map[string]float64 // MB of each worker that runs here

	Packages  *packages.Store    // zips of code; nil: not offered
	Services  *services.Services // nil: not offered, and the next three are not needed
	Registry  *functions.Registry
	Records   durable.Store
	Access    zerolog.Logger // has a line for each request of a service
	Submitted *jobs.Jobs     // nil: not offered

	MasterAddress          string // ip:port of the function master's port; "" where there is none
	Frontend, MetaService  string // ip:port of the ports for services; "" where there is none
	FrontendURL, PublicURL string // "" where there is none
	MetaStore              string // ip:port of etcd; "" while it listens on no port

	Tasks      *controller.Elector // nil: not offered
	Actors     *actors.Actors      // nil: not offered
	SpawnPorts []spawn.Port

	Applications *applications.Applications // nil: not offered
	Triggers     *triggers.Triggers         // set together with Applications

	Dashboard Dashboard
	Tracer    *telemetry.Tracer // nil: nothing is traced

	Shares         *share.Shares                                  // may be nil
	TrustedProxies []netip.Prefix                                 // see frontend.Options
	Folders        frontend.Folders                               // likewise
	CodeStore      config.Bucket                                  // see meta.Handler
	HasPython      func(ctx context.Context, version string) bool // likewise

	Storage func(context.Context) yr.Storage             // nil: not offered
	Pools   func(context.Context) (yr.PoolStatus, error) // likewise

	ChangePool func(context.Context, yr.PoolChange) error // set with Pools

	Health func() yr.Health // nil: not offered

	CheckContainers func(context.Context) []yr.Finding // nil: the node starts no workers

	NotReady func() string // why /health/ready fails, or ""; nil: it never does

	Metrics prometheus.Gatherer // for /metrics; nil: not offered
	Log     zerolog.Logger
}

// Cluster is what a node of several can be asked to do; the daemon implements it.
type Cluster = api.Cluster

// Gateway serves the front doors.
type Gateway struct {
	handler  http.Handler // all routes, behind authentication
	options  Options
	fan      *fanout.Fan
	clients  *Clients // of the front doors
	frontend *frontend.Handler
	mux      *http.ServeMux
	servers  []*http.Server
	stop     context.CancelFunc // ends followed logs
	serving  sync.WaitGroup
	requests *share.Meter // those of tenants that are in progress

	multinode http.Handler // nil: not offered
}

// New makes a closed Gateway.
func New(o Options) *Gateway {
	if o.Cluster != nil {
		o.Cluster = informed{o.Cluster, o.Source}
	}
	return &Gateway{options: o, clients: NewClients(o.Node)}
}

// Open begins to serve. The listeners belong to the Gateway from now on, also
// when Open fails.
func (g *Gateway) Open(context.Context) error {
	o := g.options
	if len(o.TCP) > 0 && o.Token == "" && !o.Insecure {
		g.closeListeners()
		return yr.E("gateway", yr.ParamInvalid, "TCP needs the cluster's token; start with --insecure to do without")
	}
	life, stop := context.WithCancelCause(context.Background())
	g.stop = func() { stop(services.ErrShutdown) }
	g.fan = fanout.New(fanout.Options{
		Self: o.Source.Node().ID, Nodes: g.nodes(), Dial: o.Dial, Token: g.tokenForNodes(),
	})
	if o.IDs == nil {
		g.options.IDs = access.New(access.Options{})
	}
	g.requests = g.options.Shares.Meter(quota.Requests, share.Fixed(descriptors.AtMostHalf(maxConnections)))
	g.frontend = frontend.New(life, frontend.Options{
		Node: o.Source.Node().ID, Services: o.Services, Registry: o.Registry, Records: o.Records, Client: g.clients.ForTenant, Dial: o.Dial, Access: o.Access, Tracer: o.Tracer, Log: o.Log,
		TrustedProxies: o.TrustedProxies, Folders: o.Folders,
	})
	g.mux = g.routes()
	g.openActors(life, g.mux)
	routes := g.withTrace(g.frontend.Wrap(g.withTenantLists(jsonErrors(g.mux))))
	g.handler = routes
	if o.Unix != nil {
		local := http.NewServeMux()
		local.Handle("/", g.withPeer(routes))
		registerProfiles(local)
		g.serve(life, o.Unix, samePeer(o.Guests, local), true)
	}
	sessions := newDoor(o)
	for _, l := range o.TCP {
		g.serve(life, l, sessions.inFront(withWriteTimeout(g.withToken(!o.TokenAlways, routes))), false)
	}
	g.openDashboard(life, withWriteTimeout(g.withToken(false, routes))) // a browser runs as the local user, for any page
	for _, l := range o.Public {
		g.serveOnly(life, l, g.withTrace(g.publicRoutes()), false)
	}
	if o.Redirect.Listener != nil {
		g.serveOnly(life, o.Redirect.Listener, withWriteTimeout(o.Redirect.Handler), false)
	}
	if o.AppPorts != nil {
		o.AppPorts.Open()
		g.serveOnly(life, o.AppPorts, g.appPortRoutes(), false)
	}
	if o.Multinode != nil {
		g.serve(life, o.Multinode, http.NotFoundHandler(), false)
	}
	g.serve(life, sessions.asking, withWriteTimeout(g.withProof(routes)), false)
	if o.Peers != nil {
		g.serveOnly(life, o.Peers, g.withMultinode(false, withBodyLimit(withWriteTimeout(routes))), false)
	}
	return nil
}

// nodes is how the nodes of the cluster are listed; nil: this one is alone.
func (g *Gateway) nodes() func(context.Context) ([]yr.NodeView, error) {
	if g.options.Cluster == nil {
		return nil
	}
	return g.options.Cluster.Nodes
}

// informed knows this node better than the leader does, whose news of it are a
// report old, or none yet.
type informed struct {
	Cluster
	source api.Source
}

// Nodes implements Cluster.
func (i informed) Nodes(ctx context.Context) ([]yr.NodeView, error) {
	nodes, err := i.Cluster.Nodes(ctx)
	own := i.source.Node()
	for at := range nodes {
		if n := &nodes[at]; n.ID == own.ID {
			n.Capacity, n.Available, n.Workers, n.Store = own.Capacity, own.Available, own.Workers, own.Store
			if n.State.AcceptsWork() {
				n.Reason = ""
			}
		}
	}
	return nodes, err
}

func (o *Options) ring() tokens.RingSource { return o.Ring.Or(o.Token) }

// tokenForNodes is what other nodes are sent. A Dial that proves who asks makes
// it needless, and it is not sent in the clear.
func (g *Gateway) tokenForNodes() string {
	if g.options.Dial != nil {
		return ""
	}
	return g.options.Token
}

// Close stops accepting, ends followed logs, and waits for requests in progress,
// at most until ctx ends. It may be called twice, and without Open.
func (g *Gateway) Close(ctx context.Context) error {
	if g.stop == nil {
		return nil
	}
	g.stop()
	var errs []error
	for _, s := range g.servers {
		if err := s.Shutdown(ctx); err != nil {
			errs = append(errs, s.Close())
		}
	}
	g.serving.Wait()
	g.frontend.Close(ctx)
	errs = append(errs, g.clients.Close(ctx))
	g.fan.Close()
	return errors.Join(errs...)
}

func (g *Gateway) closeListeners() {
	o := g.options
	for _, l := range slices.Concat([]net.Listener{o.Unix, o.Peers, o.Multinode, o.Redirect.Listener}, o.TCP, o.Public, o.Dashboard.Listeners) {
		if l != nil {
			_ = l.Close()
		}
	}
}

func (g *Gateway) apiOptions() api.Options {
	o := g.options
	var served api.Services
	if o.Services != nil {
		served = o.Services
	}
	var vacate func(context.Context, yr.Node, func(string)) error
	if o.Applications != nil {
		vacate = o.Applications.Vacate
	}
	return api.Options{
		Vacate: vacate,
		Source: o.Source, Functions: o.Functions, Services: served, Cluster: o.Cluster, Fan: g.fan, Jobs: o.Jobs, Endpoint: o.Endpoint, LogDir: o.LogDir, WorkerDir: o.WorkerDir, StoredLogs: o.StoredLogs, Config: o.Config, Log: o.Log,
		RecordedSandboxes: o.Sandboxes.Recorded,
		Devices:           o.Devices, MemoryUsed: o.MemoryUsed, FrontendURL: o.FrontendURL, PublicURL: o.PublicURL,
		Images: o.Images, Mover: o.Mover,
	}
}

// API returns the node's own API, for parts of the daemon that ask other nodes.
func (g *Gateway) API() *api.API { return api.New(g.apiOptions()) }

// routes are what every listener serves. Each needs a row in routes.go.
func (g *Gateway) routes() *http.ServeMux {
	o := g.options
	mux := http.NewServeMux()
	own := api.New(g.apiOptions())
	own.Register(mux)
	g.registerOwn(mux)
	g.registerTenants(mux)
	iam.Handler{Tokens: o.Tokens, Audit: o.Audit}.Register(mux)
	packagesapi.Register(mux, o.Packages)
	jobsapi.Register(mux, o.Submitted)
	if o.Applications != nil {
		applicationsapi.Handler{
			Applications: o.Applications, Packages: o.Packages, Node: o.Source.Node().ID, Fan: g.fan, Problems: o.Services.Problems,
			Client: g.clients.ForTenant,
		}.Register(mux)
		triggersapi.Register(mux, o.Triggers)
	}
	if o.Services != nil { // else the node runs nobody's code
		sandboxes.Handler{Client: g.clients.ForTenant, Instances: own.AllInstances, Sandboxes: o.Sandboxes, Ring: o.ring()}.Register(mux)
	}
	views := scheduler.Options{Source: o.Source, MasterAddress: o.MasterAddress, MetaStore: o.MetaStore, Frontend: o.Frontend, MetaService: o.MetaService, Nodes: g.nodes()}
	if o.Cluster != nil {
		views.Instances, views.Cordon = own.AllInstances, o.Cluster.SetCordoned
		views.Evict = func(ctx context.Context, node yr.Node, grace time.Duration) error {
			return api.Evict(ctx, o.Cluster, node, grace)
		}
	}
	views.FrontendURL, views.PublicURL = o.FrontendURL, o.PublicURL
	views.NotReady, views.RecordedSandboxes, views.IsSandboxID = o.NotReady, o.Sandboxes.Recorded, contained.IsID
	views.Pools = o.Pools
	views.Actors = spawn.Addresses(o.SpawnPorts)
	if o.Edition != nil {
		views.Edition = o.Edition.Current
	}
	scheduler.New(views).Register(mux)
	g.registerPools(mux)
	g.registerEdition(mux)
	g.registerSettings(mux)
	g.registerCredentials(mux)
	g.frontend.Register(mux)
	ofServices := prometheus.NewRegistry()
	g.registerTasks(mux, ofServices)
	ofServices.MustRegister(g.actorMetrics()...)
	if o.Services != nil {
		meta.Handler{
			Node: o.Source.Node().ID, Fan: g.fan, Registry: o.Registry, Packages: o.Packages, CodeStore: o.CodeStore, HasPython: o.HasPython,
			Check: o.Services.Check, CheckAndCompare: o.Services.CheckAndCompare, Serve: o.Services.Serve,
			CheckEdition: o.Services.CheckEdition, CheckOnce: o.Services.CheckOnce,
		}.Register(mux)
		ofServices.MustRegister(o.Services, g.frontend)
	}
	g.registerTraces(mux, ofServices)
	g.registerDashboard(mux, own)
	if o.Metrics != nil {
		mux.Handle("GET /metrics", metricsHandler(o, ofServices))
	}
	return mux
}

// serve puts multinode's door and the limit of bodies in front of h.
func (g *Gateway) serve(life context.Context, l net.Listener, h http.Handler, local bool) {
	g.serveOnly(life, l, g.withMultinode(true, withBodyLimit(h)), local)
}

func (g *Gateway) serveOnly(life context.Context, l net.Listener, h http.Handler, local bool) {
	s := &http.Server{
		Handler:           h,
		MaxHeaderBytes:    maxHeaderBytes,
		ReadHeaderTimeout: readHeaderTimeout,
		ReadTimeout:       readTimeout,
		IdleTimeout:       idleTimeout,
		ConnState:         noteState,
		ErrorLog:          complaints(g.options.Log),
		BaseContext:       func(net.Listener) context.Context { return life },
	}
	s.ConnContext = rememberConn
	if local {
		s.ConnContext = rememberPeer
	}
	g.servers = append(g.servers, s)
	address := l.Addr().String()
	g.serving.Go(func() {
		if err := s.Serve(bound(l, maxConnections)); !errors.Is(err, http.ErrServerClosed) {
			g.options.Log.Error().Err(err).Str("address", address).Msg("the gateway serves this address no more")
		}
	})
}

// withBodyLimit bounds what a request brings. Calls, tasks, actors, sandboxes and packages have larger limits of their own.
func withBodyLimit(next http.Handler) http.Handler {
	limited := http.MaxBytesHandler(next, maxBodyBytes)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r = sandboxes.Normalize(r)
		if frontend.IsCall(r) || forTasks(r) || forActors(r) || strings.HasPrefix(r.URL.Path, sandboxes.DirectPrefix) || strings.HasPrefix(r.URL.Path, "/api/packages/") {
			next.ServeHTTP(w, r)
			return
		}
		if isRestore, _ := path.Match(httpapi.ApplicationsPath+"/*/restore", r.URL.EscapedPath()); isRestore {
			next.ServeHTTP(w, r) // only the disk limits lasting folders
			return
		}
		if r.URL.Path == httpapi.ActorImportPath { // its handler has a larger limit
			next.ServeHTTP(w, r)
			return
		}
		if r.URL.Path == httpapi.IncrementalBackupPath {
			http.MaxBytesHandler(next, backupset.MaxIndexBytes).ServeHTTP(w, r)
			return
		}
		limited.ServeHTTP(w, r)
	})
}

// withWriteTimeout bounds how long a client may take to read each part of its answer.
func withWriteTimeout(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		impatient := &impatientWriter{w, http.NewResponseController(w)}
		next.ServeHTTP(impatient, r)
		if w.Header().Get("Content-Length") == "" { // the end of the answer is still to be written
			_ = impatient.controller.SetWriteDeadline(time.Now().Add(writeTimeout))
		}
	})
}

// impatientWriter gives every write writeTimeout, so that a followed log may be
// silent for as long as it likes but not its reader.
type impatientWriter struct {
	http.ResponseWriter
	controller *http.ResponseController
}

// Write implements http.ResponseWriter.
func (w *impatientWriter) Write(p []byte) (int, error) {
	_ = w.controller.SetWriteDeadline(time.Now().Add(writeTimeout))
	return w.ResponseWriter.Write(p)
}

// Unwrap lets http.ResponseController reach the connection.
func (w *impatientWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// jsonErrors answers unknown paths and methods as JSON, like every other error.
func jsonErrors(mux *http.ServeMux) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h, pattern := mux.Handler(r)
		if pattern != "" {
			mux.ServeHTTP(w, r)
			return
		}
		probe := httpapi.Recorder{Headers: w.Header()}
		h.ServeHTTP(&probe, r)
		message := "there is no route " + r.Method + " " + r.URL.Path + "; /yr/v1/openapi.json and docs/http.md list them"
		httpapi.Write(w, probe.Status, httpapi.Error{Code: yr.ParamInvalid, Message: message})
	})
}

func registerProfiles(mux *http.ServeMux) {
	mux.HandleFunc("GET /debug/pprof/", pprof.Index)
	mux.HandleFunc("GET /debug/pprof/cmdline", pprof.Cmdline)
	mux.HandleFunc("GET /debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("GET /debug/pprof/symbol", pprof.Symbol)
	mux.HandleFunc("GET /debug/pprof/trace", pprof.Trace)
}

// complaints is where net/http says what clients did wrong.
func complaints(l zerolog.Logger) *log.Logger {
	return log.New(complaintWriter{l}, "", 0)
}

type complaintWriter struct{ log zerolog.Logger }

// Write implements io.Writer for one line of net/http's log.
func (c complaintWriter) Write(line []byte) (int, error) {
	c.log.Warn().Str("http", string(line)).Msg("a client misbehaved")
	return len(line), nil
}
