// Package daemon wires a node together: which parts there are, in what order
// they open and close, and how they know of each other. Nothing is decided here.
//
// Reading Open from top to bottom shows the whole machine.
package daemon

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"yr/agent"
	"yr/agent/calls"
	deviceobjects "yr/agent/devices"
	"yr/agent/launch"
	agentobjects "yr/agent/objects"
	"yr/gateway"
	"yr/gateway/api"
	"yr/gateway/httpapi"
	"yr/gateway/logs"
	"yr/master/client"
	"yr/master/server"
	"yr/master/storage"
	"yr/pkg/acme"
	"yr/pkg/clustertime"
	"yr/pkg/datadir"
	"yr/pkg/devices"
	"yr/pkg/durable"
	"yr/pkg/edition"
	"yr/pkg/functions"
	"yr/pkg/images"
	"yr/pkg/keyring"
	"yr/pkg/packages"
	"yr/pkg/peer"
	"yr/pkg/quota"
	"yr/pkg/session"
	"yr/pkg/share"
	"yr/pkg/space"
	"yr/pkg/suspend"
	"yr/pkg/telemetry"
	"yr/pkg/yr"
	sdksession "yr/sdk/go/session"
	"yr/store"
	"yr/store/secondlevel"
	"yr/workloads/actors"
	"yr/workloads/applications"
	"yr/workloads/jobs"
	"yr/workloads/ownership"
	"yr/workloads/pool"
	"yr/workloads/sandboxes"
	"yr/workloads/services"
)

// Options say what to be and who watches.
type Options struct {
	Plan *session.Plan
	Host Host
	// Notify is told, during Open, what the start waits for. It may be nil.
	Notify func(notice string)
}

// Daemon is one node. Its parts are set by Open and closed in reverse order.
type Daemon struct {
	plan  *session.Plan
	host  Host
	clock *clustertime.Clock
	child Parent // of host
	born  time.Time

	launcher    *launch.Launcher // nil in a simulation
	hasCgroups  bool
	images      *images.Cache // nil: this node runs no containers
	gateway     *gateway.Gateway
	gatewayOpen chan struct{} // closed when gateway serves

	identity   string // of the data directory
	membership membershipFile
	edition    clusterEdition
	settings   *clusterSettings
	waiting    startWait
	binder     binder

	tenantSockets tenantSockets
	removals      tenantRemovals

	keyring     *keyring.Keyring
	credentials *keyring.Service // nil: this node has no key of its own

	warnings     []string
	stopWarnings []string // see warnAtStop
	timing       []session.Step
	closers      []closer // of what is open, oldest first

	space  *space.Disk
	budget *storage.Budget // nil: this node is no master

	tracer     *telemetry.Tracer // nil: nothing is traced
	peers      *peer.Peers
	caller     masterCaller
	masters    *masters // nil: this node is none
	elected    *elected // nil: masters lead
	client     *client.Client
	records    durable.Store // nil: nothing outlives this node
	shares     *share.Shares
	diskShares *share.Meter
	quotas     *quota.Ledger // nil without records
	packages   *packages.Store
	actors     atomic.Pointer[actors.Actors] // set after packages, which read it, were opened
	second     *secondlevel.Configured
	owner      *ownership.Member    // nil: this node has no workloads
	sandboxes  *sandboxes.Sandboxes // nil: this node has none
	workers    *pool.Workers
	secrets    *applications.Snapshots
	clients    []*gateway.Clients // of the workloads
	jobs       *jobs.Jobs         // nil: this node takes none
	backups    scheduledBackups
	folders    *applications.Folders // nil if workers have no files
	restored   folderRestore
	agent      *agent.Agent
	agentOpen  chan struct{} // closed when agent is there
	file       *session.File

	services *services.Services // nil: the node has none
	acme     *acme.Certificates // nil: ACME is off
	stopping atomic.Bool        // SIGTERM or `yr stop` has come
	draining atomic.Bool        // the agent and the workloads have been told to drain
	stall    stallState

	failOnce sync.Once
	failed   chan struct{} // closed when a part gave up for good
	failure  error         // why; written before

	running sync.WaitGroup
	done    chan struct{} // closed by shut
	once    sync.Once

	// What finiteCounters reads.
	leaderService *server.Server // nil on a node that never leads
	functions     *functions.Registry
	storedLogs    *logs.Collector // nil on a node without records
	taskNumbers   atomic.Uint64
}

type closer struct {
	name  string
	close func(context.Context) error
}

// New makes a daemon that has opened nothing.
func New(o Options) *Daemon {
	if o.Host.WallClock == nil {
		o.Host.WallClock = time.Now
	}
	if o.Host.Uptime == nil {
		o.Host.Uptime = machineUptime
	}
	if o.Host.Suspended == nil {
		o.Host.Suspended = suspend.Total
	}
	if o.Host.Records == nil {
		o.Host.Records = func(s durable.Store) durable.Store { return s }
	}
	if o.Notify == nil {
		o.Notify = func(string) {}
	}
	d := &Daemon{plan: o.Plan, host: o.Host, child: o.Host.Parent, born: time.Now(), done: make(chan struct{}), agentOpen: make(chan struct{}), gatewayOpen: make(chan struct{}), failed: make(chan struct{})}
	d.clock = &clustertime.Clock{Wall: o.Host.WallClock, Uptime: o.Host.Uptime, Suspended: o.Host.Suspended}
	d.membership = membershipFile{plan: o.Plan}
	d.edition.d = d
	d.settings = newClusterSettings(d)
	d.removals = newTenantRemovals(d)
	d.waiting = startWait{plan: o.Plan, notify: o.Notify}
	d.binder = binder{plan: o.Plan, child: d.child, warn: d.warn, onClose: func(c closer) { d.closers = append(d.closers, c) }}
	return d
}

// Open opens every part. On error, and on ctx's end, what was opened stays for shut.
func (d *Daemon) Open(ctx context.Context) (err error) {
	ctx, endStart := d.waiting.begin(ctx)
	defer func() { err = d.planRepair(endStart(err)) }()
	p, s := d.plan, &d.plan.Settings
	d.step("daemon process")

	if err := d.openSpace(ctx); err != nil {
		return err
	}
	logs := telemetry.NewLogs(telemetry.LogOptions{
		Dir: p.Dir.Logs(), Node: s.NodeID, Level: s.LogLevel,
		MaxSizeMiB: s.Log.MaxSizeMB, MaxFiles: s.Log.MaxFiles, MaxAgeDays: s.Log.MaxDays,
		Compress: s.Log.Compress, Stderr: s.Log.Stderr, Space: d.space.For(p.Dir.Logs()),
	})
	if err := d.open(ctx, "logs", logs); err != nil {
		return err
	}

	d.running.Go(d.rotateDaemonLog)

	if s.Data == nil { // a service of the data system has printed them before it started
		for _, w := range s.Warnings {
			d.warn("%s", w)
		}
	}

	if err := d.openTraces(ctx, logs); err != nil {
		return err
	}

	if err := d.loadMembership(ctx); err != nil {
		return err
	}
	defer d.waiting.reportProgress()()

	// Sockets first: whoever connects while the rest opens waits in the backlog.
	d.holdDirectories()
	sockets, err := d.binder.openSockets()
	if err != nil {
		return err
	}
	keepLowPortsFromWorkers()
	d.step("sockets")
	if s.Data != nil && len(s.Data.Etcd.Endpoints) > 0 {
		if err := d.openEtcd(ctx, logs); err != nil {
			return err
		}
	}
	if err := d.openPeers(ctx, logs); err != nil {
		return err
	}
	sockets.split(d.peers)

	// The launcher next: a template takes longer to warm than all the rest to open.
	launcher, err := d.openLauncher(ctx, logs)
	if err != nil {
		return err
	}
	d.step("launcher")

	// The cluster: the masters' registry and records, then this node's place in it.
	cards := d.findDevices(ctx)
	lead := func(context.Context, *telemetry.Logs) error { return nil }
	switch {
	case p.Master:
		lead = d.openMaster
	case d.elected != nil:
		lead = d.openElected
	}
	if err := lead(ctx, logs); err != nil {
		return err
	}
	if err := d.join(ctx, logs); err != nil {
		return err
	}
	if err := d.unlessFailed(ctx, d.settings.open); err != nil {
		return err
	}
	if err := d.edition.open(); err != nil {
		return err
	}
	d.rememberSelf()
	if err := d.endEarlierHandover(ctx); err != nil {
		return err
	}
	for _, key := range s.Services.Ignored {
		d.warn("the services file says %s, which has no meaning here", key)
	}
	registered := functions.New(functions.Options{
		Node: s.NodeID, Records: d.records, Own: s.Services.Functions, HasFile: s.Services.Given, Log: logs.For("function_master"),
		KeepsHosts: func() bool { return d.edition.Current().Has(edition.TenantHosts) }, Restricted: d.restrictsHosts,
	})
	storedLogs, err := d.openStoredLogs(ctx) // closed after the workers, whose last lines it stores
	if err != nil {
		return err
	}
	d.functions, d.storedLogs = registered, storedLogs
	if err := d.open(ctx, "functions", registered); err != nil {
		return err
	}
	if err := d.openPackages(ctx, logs, registered, launcher); err != nil {
		return err
	}
	tenants, err := d.openTenancy(ctx, logs)
	if err != nil {
		return err
	}
	d.quotas = tenants.quotas
	d.makeShares()
	if err := d.removals.open(ctx, tenants.registry); err != nil { // before anything reads a tenant's files
		return err
	}
	d.runBudget(tenants.quotas)
	d.step("cluster")

	// Shared memory; after a crash the parent still holds every segment.
	if s.StoreCapacity == 0 {
		s.StoreCapacity = store.DefaultCapacity(uint64(s.Resources[yr.Memory].Float()))
	}
	objects := store.New(store.Options{
		Capacity: s.StoreCapacity, Private: s.Containers.IsolateTenants, Keep: d.child.Keep, Drop: d.drop, Log: logs.For("ds_worker"),
		RandomNames: true, Cache: s.Spill.On, Shares: d.shares, ReserveFault: d.host.ReserveFault,
	})
	if err := d.open(ctx, "store", objects); err != nil {
		return err
	}
	if err := d.adopt(objects); err != nil {
		return err
	}
	disk, err := d.openSpill(ctx, logs)
	if err != nil {
		return err
	}
	beyond, err := d.openSecondLevel(ctx)
	if err != nil {
		return err
	}
	if err := d.unlessFailed(ctx, d.settings.publish); err != nil {
		return err
	}
	finished, err := d.mapKeptMemory("finished-calls", calls.FinishedSize)
	if err != nil {
		return yr.Wrap("map the memory for finished calls", yr.Internal, err)
	}
	places, err := d.mapKeptMemory("places", agentobjects.PlacesSize)
	if err != nil {
		return yr.Wrap("map the memory for the places of objects", yr.Internal, err)
	}
	d.step("store")

	// The agent: sessions, calls, workers.
	located := deviceobjects.New(deviceobjects.Options{Node: s.NodeID, Peers: d.peers})
	if err := d.open(ctx, "device objects", located); err != nil {
		return err
	}
	reportOldRule, err := d.openEncounters(ctx, logs.For("function_proxy"))
	if err != nil {
		return err
	}
	measures := telemetry.NewMeasures(time.Now)
	var limiter agent.Limiter
	if d.hasCgroups {
		limiter, _ = launcher.(agent.Limiter)
	}
	d.agent = agent.New(agent.Options{
		Limiter: limiter, FinishedCalls: finished, Places: places, IsolateTenants: s.Containers.IsolateTenants,
		Node: s.NodeID, NodeIP: s.LocalIP, Address: address(s.HostIP, s.Ports.Bus), Version: p.Version, Token: s.Token, Master: p.Master,
		Ring: d.keyring.Ring, SigningSecret: d.keyring.SigningSecret(),
		LogDir: p.Dir.Logs(), RunDir: p.Dir.Run(), Listener: sockets.sessions,
		StreamDir: filepath.Join(s.DataDir, datadir.StreamsDir), StreamSpace: d.space.For(filepath.Join(s.DataDir, datadir.StreamsDir)),
		DiskShares: d.diskShares,
		Store:      objects, Disk: disk, KeysInMemory: !s.Spill.On, Second: beyond, Registry: d.client.Names(), Launcher: launcher, Functions: registered,
		SecondHolder: s.SecondHolder, Persistence: d.persistence(disk), OnOldRule: reportOldRule,
		Client: d.client, Peers: d.peers, Records: d.records, DeviceObjects: located, Tokens: tenants.tokens, Quotas: tenants.quotas,
		Tenants: tenants.registry, BindsTenants: d.edition.applies(edition.TenantIdentity), Temporary: p.Temporary,
		Resources: s.Resources, Labels: s.Labels, Devices: cards, Measures: measures, Tracer: d.tracer,
		Grace: s.Grace, MaxPriority: s.MaxPriority, Preemption: s.Preemption, Restarted: d.child.Restarts() > 0,
		Access: access(s, d.keyring.Ring), Guests: s.HasGuests(), TLS: s.TLS.Enabled, HandOverKeys: d.handOverKeys, Lend: d.lendToTenant,
		Actors: d.serveActorCall, Log: logs.For("function_proxy"),
	})
	d.closers = append(d.closers, closer{"keys", d.saveKeys}) // runs after the agent has closed
	if err := d.open(ctx, "agent", d.agent); err != nil {
		return err
	}
	if tenants.quotas != nil {
		if err := d.open(ctx, "quotas", tenants.quotas); err != nil {
			return err
		}
	}
	if err := d.removals.afterCrash(ctx); err != nil {
		return err
	}
	d.owner = d.newOwner()
	d.sandboxes = d.newSandboxes(logs, launcher)
	close(d.agentOpen)
	d.peers.Renew(d.client.Incarnation()) // from here on links may bring work
	d.client.Kick()
	if err := d.openWorkloads(ctx, registered); err != nil {
		return err
	}
	if err := d.openJobs(ctx, logs); err != nil {
		return err
	}
	seat, err := d.openTasks(ctx, logs)
	if err != nil {
		return err
	}
	d.step("agent")

	// The front doors.
	if err := d.openACME(ctx, logs, registered, &sockets); err != nil {
		return err
	}
	appPorts := d.newAppPorts(logs, registered, sockets.frontend)
	served := d.newServices(logs, registered, launcher, appPorts)
	virtual, err := d.newActors(logs, seat)
	if err != nil {
		return err
	}
	released, triggers := d.newApplications(applications.Options{
		Registry: registered, Services: served, Log: logs.For("frontend"), FrontendURL: sockets.frontend.url, PublicURL: sockets.public.url,
		ReportOldRule: reportOldRule,
	}, seat)
	memory := d.agent.NewMemoryBalancer()
	front := gateway.New(gateway.Options{
		Source: gatewaySource{d.agent, d}, Node: d.agent, Functions: registered.List, Cluster: commands{d}, Unix: sockets.api, TCP: sockets.tcp(),
		Ring: d.keyring.Ring, Credentials: d.gatewayCredentials(),
		Token: s.Token, TokenFile: filepath.Join(s.DataDir, "token"), Insecure: s.Insecure, TokenAlways: s.TokenAlways,
		Tokens: tenants.tokens, Audit: tenants.audit, Owners: d.agent, IDs: d.agent.Owners(), Edition: &d.edition, Settings: d.settings,
		Sessions: d.agent.Accept, SessionsAs: d.agent.AcceptAs, Guests: s.HasGuests() && s.Data == nil,
		HasPython: func(ctx context.Context, version string) bool {
			return launcher.Match(ctx, yr.DefaultTenant, "python", "", version) != "python"+version
		},
		CheckContainers: d.containerCheck(),
		Actors:          virtual, SpawnPorts: d.binder.listenSpawn(d.records != nil), MemoryUsed: launcher.MemoryUsed, Devices: located.Views,
		Endpoint:  httpapi.Endpoint{Socket: p.Dir.Socket(), Node: s.NodeID, Version: p.Version, BootID: bootID()},
		Jobs:      func(id yr.Job) (api.Job, bool) { return d.agent.WatchJob(id) },
		LogDir:    p.Dir.Logs(),
		WorkerDir: p.Dir.Workers(), StoredLogs: storedLogs,
		Tasks:   seat,
		Tenants: tenants.registry, TenantsNode: d.tenantsNode(),
		Mover:     d.mover(memory),
		Images:    d.images,
		Packages:  d.packages,
		Submitted: d.jobs,
		Sandboxes: d.sandboxes,
		Services:  served, AppPorts: appPorts, Registry: registered, Records: d.records, Access: logs.Access(),
		Peers: d.peers.Listen("http"),
		Dial: func(ctx context.Context, address string) (net.Conn, error) {
			return d.peers.Dial(ctx, address, "http")
		},
		Config:        func() any { return publicConfig(p.Dir.Config()) },
		MasterAddress: masterAddress(p),
		Frontend:      sockets.frontend.address, FrontendURL: sockets.frontend.url, MetaService: sockets.meta.address,
		Public: sockets.public.listeners, PublicURL: sockets.public.url, Multinode: sockets.multinode, ClusterTLS: s.TLS.Enabled,
		Dashboard: d.dashboardOptions(sockets.dashboard), Tracer: d.tracer, TrustedProxies: s.TrustedProxies, CodeStore: s.CodeStore,
		Metrics: prometheus.Gatherers{
			d.healthMetrics(), prometheus.GathererFunc(d.backups.metrics), prometheus.GathererFunc(d.spaceMetrics),
			prometheus.GathererFunc(d.poolMetrics), prometheus.GathererFunc(d.acmeMetrics), telemetry.NewMetrics(d.agent, measures),
			located.Metrics(),
		},
		Redirect: sockets.redirect, Health: d.health, NotReady: d.notReady, Pools: d.client.Pools, ChangePool: d.client.ChangePool,
		Folders: d.frontendFolders(),
		Shares:  d.shares, Storage: d.clusterStorage, Applications: released, Triggers: triggers, Log: logs.For("frontend"),
	})
	if err := d.open(ctx, "gateway", front); err != nil {
		return err
	}
	d.gateway = front
	close(d.gatewayOpen)
	d.runBalancers(memory)
	if d.sandboxes != nil { // closed before the gateway, and after the actors and services that use them
		if err := d.open(ctx, "sandboxes", d.sandboxes); err != nil {
			return err
		}
	}
	if virtual != nil { // closed before the gateway too, and after the services that call them
		if err := d.open(ctx, "actors", virtual); err != nil {
			return err
		}
	}
	if served != nil { // closed before the gateway, which waits for their requests
		if err := d.open(ctx, "services", served); err != nil {
			return err
		}
		d.services = served
		if err := d.open(ctx, "applications", released); err != nil {
			return err
		}
		if err := d.open(ctx, "triggers", triggers); err != nil {
			return err
		}
	}
	d.restoreFolders(ctx, released)
	if err := d.scheduleBackups(); err != nil {
		return err
	}
	d.runCleanups(released, logs.For("function_master"))
	if d.masters != nil {
		if err := d.unlessFailed(ctx, d.awaitVote); err != nil {
			return err
		}
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	d.removals.noteCluster()
	if d.elected != nil {
		if err := d.open(ctx, "presence", d.elected.seen); err != nil {
			return err
		}
	}
	if err := d.announce(&sockets); err != nil {
		return err
	}
	if s.Data != nil { // last: whoever waits for the ready file may ask anything then
		return d.open(ctx, "probes", probes{d})
	}
	return nil
}

// findDevices adds the machine's accelerators to what this node offers.
func (d *Daemon) findDevices(ctx context.Context) devices.Cards {
	s := &d.plan.Settings
	cards, err := devices.Find(ctx, devices.Local(), devices.Options{GPUs: s.GPUs, GPUCount: s.GPUCount, NPUs: s.NPUs})
	if err != nil {
		d.warn("%v", err)
	}
	s.Resources.Add(cards.Resources())
	return cards
}

// adopt gives the store the segments that a crashed daemon left with the parent.
func (d *Daemon) adopt(objects *store.Store) error {
	for _, name := range d.child.Names() {
		if !strings.HasPrefix(name, "seg-") {
			continue
		}
		f, ok := d.child.File(name)
		if !ok {
			continue
		}
		if err := objects.Adopt(name, f); err != nil {
			logf("segment %s is given up: %v", name, err)
			d.drop(name)
		}
	}
	return nil
}

// drop lets the parent forget a segment. If it cannot be told it has died, and
// this daemon is about to end.
func (d *Daemon) drop(name string) { _ = d.child.Drop(name) }

// listeners are the sockets of a node.
type listeners struct {
	sessions agent.Listener // SDKs
	api      net.Listener   // the yr commands
	master   net.Listener   // views of the cluster over HTTP; nil: this node is no master
	bus      net.Listener   // where an SDK that knows only an address begins
	data     net.Listener   // the same for clients of the data system; nil: it is the same port
	local    net.Listener   // that port of this machine's 127.0.0.1; nil: data has it, or somebody else

	frontend, meta, public, dashboard httpPort
	redirect                          gateway.Redirect
	multinode                         net.Listener // for its workers; nil: they use the bus port
}

// split takes what other nodes say out of what comes over TCP; HTTP is left.
func (l *listeners) split(peers *peer.Peers) {
	for _, one := range []*net.Listener{&l.bus, &l.master, &l.data} {
		if *one != nil {
			*one = peers.Split(*one)
		}
	}
}

func (l listeners) tcp() []net.Listener {
	all := slices.Concat([]net.Listener{l.bus, l.master, l.data, l.local}, l.frontend.listeners, l.meta.listeners)
	return slices.DeleteFunc(all, func(one net.Listener) bool { return one == nil })
}

// announce tells the world where this node is: session.json, the master info
// line, the link to the newest session.
func (d *Daemon) announce(sockets *listeners) error {
	p := d.plan
	d.file = describe(p, d.child.Restarts(), d.born)
	d.file.FrontendURL, d.file.PublicURL, d.file.DashboardURL = sockets.frontend.url, sockets.public.url, sockets.dashboard.url
	if err := session.WriteAtomic(filepath.Join(p.Dir.Prefix, session.MasterInfo), []byte(d.file.MasterInfo), 0o644); err != nil {
		return err
	}
	if err := p.Dir.Link(p.Settings.NodeID); err != nil {
		return err
	}
	d.step("ready")
	return d.file.Write()
}

// Close closes everything, oldest last, and removes what must not outlive the daemon. The end of ctx cuts
// the orderly shutdown of each part short.
func (d *Daemon) Close(ctx context.Context) (err error) {
	d.once.Do(func() {
		close(d.done)
		for i := len(d.closers) - 1; i >= 0; i-- {
			c := d.closers[i]
			if cerr := c.close(ctx); cerr != nil {
				err = errors.Join(err, yr.Wrap("close "+c.name, yr.Internal, cerr))
			}
		}
		d.running.Wait()
		d.child.EndDescendants(closeTimeout)
		file := d.file
		if file == nil {
			file = describe(d.plan, d.child.Restarts(), d.born)
		}
		d.plan.Dir.Clean(file)
		if d.plan.Temporary && d.file != nil {
			d.plan.Dir.Remove() // a start that failed leaves its logs
		}
	})
	return err
}

// shut is Close within closeTimeout, and the time for handing over keys.
func (d *Daemon) shut() error {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout+d.plan.Settings.Handover)
	defer cancel()
	return d.Close(ctx)
}

// Node connects programs in this process to the open daemon.
func (d *Daemon) Node() sdksession.Node { return d.agent }

// Membership returns the open daemon's client of the leader, which knows the slot map and when the leader last answered.
func (d *Daemon) Membership() *client.Client { return d.client }

// Failed is closed when a part of the daemon can go on no longer.
func (d *Daemon) Failed() <-chan struct{} { return d.failed }

// Err is why.
func (d *Daemon) Err() error { return d.failure }

// fail says that the daemon cannot go on; the first reason counts.
func (d *Daemon) fail(cause error) {
	d.failOnce.Do(func() {
		d.failure = cause
		close(d.failed)
	})
}

// A component has the life that every part has.
type component interface {
	Open(context.Context) error
	Close(context.Context) error
}

// open opens a part, which is closed by shut even if opening failed half-way.
func (d *Daemon) open(ctx context.Context, name string, c component) error {
	d.closers = append(d.closers, closer{name, c.Close})
	return c.Open(ctx)
}

func (d *Daemon) step(name string) {
	d.timing = append(d.timing, session.Step{Name: name, At: time.Since(d.plan.Begun)})
}

func (d *Daemon) warn(format string, args ...any) {
	w := fmt.Sprintf(format, args...)
	d.warnings = append(d.warnings, w)
	logf("warning: %s", w)
}
