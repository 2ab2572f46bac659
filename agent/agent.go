// Package agent is a node's daemon as SDKs see it: it accepts their sessions,
// checks who they are, and hands them to the router.
//
// The work is in three packages: agent/session moves bytes, agent/route decides,
// agent/launch starts processes. DESIGN.md tells why they are cut this way.
package agent

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sys/unix"

	"yr/agent/data"
	"yr/agent/devices"
	"yr/agent/fetch"
	"yr/agent/instances"
	"yr/agent/jobs"
	"yr/agent/launch"
	"yr/agent/line"
	"yr/agent/names"
	"yr/agent/records"
	"yr/agent/route"
	"yr/agent/session"
	"yr/agent/workers"
	"yr/master/client"
	"yr/pkg/access"
	"yr/pkg/descriptors"
	"yr/pkg/durable"
	"yr/pkg/edition"
	"yr/pkg/functions"
	"yr/pkg/peer"
	"yr/pkg/quota"
	"yr/pkg/share"
	"yr/pkg/space"
	"yr/pkg/telemetry"
	"yr/pkg/tenants"
	"yr/pkg/tokens"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/store"
	"yr/store/secondlevel"
)

const (
	// DefaultHelloTimeout is how long a connection may take to say who it is.
	DefaultHelloTimeout = 10 * time.Second
	// DefaultMaxSessions bounds the sessions of a node; one more is refused with a reason.
	DefaultMaxSessions = 10_000
	// DefaultGrace is the time of shutdown hooks that name none.
	DefaultGrace = 30 * time.Second
)

// Listener accepts the connections of programs on this machine. session.New says which kinds there are.
type Listener interface {
	net.Listener
	SetDeadline(t time.Time) error
}

// Launcher starts and ends worker processes. The methods are those of launch.Launcher.
type Launcher interface {
	workers.Launcher
	AwaitRunFile(worker yr.ID)
	Survivors() []launch.Survivor
	Adopt(worker yr.ID, pid int) error
	Match(ctx context.Context, tenant yr.Tenant, language, interpreter, version string) string
}

// Options configure an Agent.
type Options struct {
	// FinishedCalls is calls.FinishedSize bytes that survive a crash of the daemon. It may be nil.
	FinishedCalls []byte
	// Places is objects.PlacesSize bytes of the same kind.
	Places []byte

	Node        yr.Node
	NodeIP      string
	Address     string // host:port where others reach this node
	Version     string
	Token       string       // of the cluster
	LogDir      string       // logs of workers
	RunDir      string       // files about live sessions, for a restart
	StreamDir   string       // durable streams; "": none are kept here
	StreamSpace *space.Disk  // the disk of StreamDir; may be nil
	DiskShares  *share.Meter // of that disk; may be nil
	Guests      bool         // the socket's permissions say who may connect
	Access      Access
	TLS         bool // between nodes; sessions are told
	Master      bool
	Listener    Listener
	Store       *store.Store
	Registry    names.Registry
	Functions   *functions.Registry // opened; nil: no function is registered
	Client      *client.Client      // of the leader; opened. nil, with Peers: there are no other nodes
	Peers       *peer.Peers
	Records     durable.Store     // for what outlives this node; nil: nothing does
	Actors      route.ActorCalls  // nil: sessions call no actors
	Second      secondlevel.Level // of keys: where values outlive memory; nil: nowhere
	Resources   yr.Resources
	Labels      map[string][]string
	Devices     map[string][]int
	Disk        *store.Disk       // opened; for objects that memory has no room for; nil: they stay
	Restarted   bool              // a daemon of this node crashed and this one takes over
	Launcher    Launcher          // opened; its OnStarted and OnExit call WorkerStarted and WorkerExited
	Measures    workers.Measures  // takes what user code measures; may be nil
	Tracer      *telemetry.Tracer // nil: nothing is traced
	Log         zerolog.Logger

	DeviceObjects *devices.Service // opened; nil: there are none
	Tokens        *tokens.Store    // of tenants; nil: there are none
	Quotas        *quota.Ledger    // likewise

	Tenants      *tenants.Registry // nil: no tenant is suspended
	BindsTenants func() bool       // whether the cluster has the rule tenant-identity; nil: it has not
	Temporary    bool              // a program has started this cluster for itself

	// Lend is told of a driver that a user of the node's own socket runs, whose workers need its files. It may be nil.
	Lend func(*wirepb.Hello)

	OnOldRule func(edition.Encounter) // must not block; may be nil

	Limiter        Limiter // nil: workers have no limits
	IsolateTenants bool    // sessions with a tenant's token are not trusted

	Grace       time.Duration // 0: DefaultGrace
	MaxPriority int           // 0: priorities mean nothing
	Preemption  bool          // see route.Options

	KeysInMemory bool // see route.Options
	Persistence  data.Persistence
	SecondHolder bool                  // see data.Options
	HandOverKeys func(context.Context) // see route.Options
	HelloTimeout time.Duration         // 0: DefaultHelloTimeout
	MaxSessions  int                   // 0: DefaultMaxSessions

	Ring          tokens.RingSource // nil: Token is never replaced
	SigningSecret string            // signs session tokens; empty: Token does
}

// Agent serves sessions. New, Open, Close.
type Agent struct {
	reviveAgain chan struct{} // wakes reviveOwn

	readers fetch.Readers // of this node's objects

	opt      Options
	router   *route.Router
	launched *tenantLauncher
	sessions sessionFiles
	owners   *access.Owners
	lines    *line.Lines // of drivers on other machines
	started  time.Time
	end      context.CancelFunc // of what Open began in the background; nil: nothing

	mu     sync.Mutex
	conns  map[*session.Conn]struct{}
	closed bool
	wg     sync.WaitGroup

	drainsUntil atomic.Pointer[time.Time] // the deadline of the present drain
	draining    atomic.Bool
	known       map[yr.Node]knownNode // see forgetDeparted
	drainBegun  chan struct{}         // wakes storeWhileDraining
}

// New returns an agent that does nothing until Open.
func New(opt Options) *Agent {
	if opt.Grace == 0 {
		opt.Grace = DefaultGrace
	}
	if opt.HelloTimeout == 0 {
		opt.HelloTimeout = DefaultHelloTimeout
	}
	if opt.MaxSessions == 0 {
		opt.MaxSessions = DefaultMaxSessions
	}
	if opt.BindsTenants == nil {
		opt.BindsTenants = func() bool { return false }
	}
	a := &Agent{reviveAgain: make(chan struct{}, 1), opt: opt, conns: make(map[*session.Conn]struct{}), lines: line.New(line.Options{Log: opt.Log})}
	a.launched = &tenantLauncher{Launcher: opt.Launcher}
	var cluster route.Cluster
	var tag yr.Tag
	if opt.Client != nil {
		cluster = &others{own: opt.Node, client: opt.Client, peers: opt.Peers}
		tag = opt.Client.Tag()
	}
	var kept instances.Records
	var ofTenant func(yr.Tenant) route.Records
	if opt.Records != nil {
		kept = keeper{opt.Records, opt.Node, opt.stampRecord}
		ofTenant = func(tenant yr.Tenant) route.Records { return records.New(opt.Records, tenant) }
	}
	var registered jobs.Functions
	if opt.Functions != nil {
		registered = opt.Functions
	}
	a.drainBegun = make(chan struct{}, 1)
	remote, _ := cluster.(*others)
	a.owners = a.newOwners(tag, remote)
	var requireRelease func(feature, release string) error
	if opt.Client != nil {
		requireRelease = opt.Client.Require
	}
	a.router = route.New(route.Options{
		Owners: a.owners, IsolateTenants: opt.IsolateTenants,
		Functions: registered, Measures: opt.Measures, Tracer: opt.Tracer, Quotas: opt.Quotas,
		RequireRelease: requireRelease, OnOldRule: opt.OnOldRule,
		Keeper:  kept,
		Records: ofTenant, StreamRecords: opt.Records, Actors: opt.Actors,
		Cluster: cluster, Tag: tag, Node: opt.Node, NodeIP: opt.NodeIP, Version: opt.Version, LogDir: opt.LogDir,
		Resources: opt.Resources, Labels: opt.Labels, Devices: opt.Devices,
		Store: opt.Store, Disk: opt.Disk, KeysInMemory: opt.KeysInMemory, Second: opt.Second, Launcher: a.launched, Registry: opt.Registry, Sign: a.sign,
		SecondHolder: opt.SecondHolder, Persistence: opt.Persistence,
		Sessions:    opt.Store.Shares().Meter(quota.Sessions, share.Fixed(descriptors.AtMostHalf(opt.MaxSessions))),
		WorkerLog:   workerLog{&a.sessions, poolWorkerPrefix, opt.Log},
		InstanceLog: workerLog{&a.sessions, instanceWorkerPrefix, opt.Log},
		Remember:    func(node yr.Node) { a.sessions.remember(node) },
		Log:         opt.Log, Grace: opt.Grace, StreamDir: opt.StreamDir, StreamSpace: opt.StreamSpace, DiskShares: opt.DiskShares,
		MaxPriority: opt.MaxPriority, Preemption: opt.Preemption,
		HandOverKeys: opt.HandOverKeys, FinishedCalls: opt.FinishedCalls, Places: opt.Places,
	})
	return a
}

// Open starts accepting sessions. After a crash it first finds out who survived.
func (a *Agent) Open(ctx context.Context) error {
	a.started = time.Now()
	if err := a.sessions.open(a.opt.RunDir); err != nil {
		return err
	}
	a.owners.Load(a.opt.RunDir)
	survivors := a.opt.Launcher.Survivors()
	if a.opt.Restarted {
		a.router.Recover(survivors, a.sessions.alive(), a.sessions.nodes()) // first, so that it misses no exit
		for _, s := range survivors {
			if err := a.opt.Launcher.Adopt(s.Worker, s.PID); err != nil {
				a.opt.Log.Warn().Err(err).Stringer("worker", s.Worker).Msg("a worker of before the restart could not be adopted")
				a.router.WorkerExited(launch.Exit{Worker: s.Worker}) // its HELLO may still wait in the socket
			}
		}
	}
	if err := a.router.Open(ctx); err != nil {
		return err
	}
	a.wg.Go(func() { a.accept(a.opt.Listener, func(c *session.Conn) { a.host(c, origin{}) }) })
	if a.opt.Records != nil {
		life, end := context.WithCancel(context.Background())
		a.end = end
		a.wg.Go(func() { a.reviveOwn(life) })
		a.wg.Go(func() { a.storeWhileDraining(life) })
	}
	return nil
}

// Close ends all sessions and workers. ctx bounds the time for shutdown hooks.
func (a *Agent) Close(ctx context.Context) error {
	if a.end != nil {
		a.end()
	}
	// Connections are accepted until the router has closed, because a shutdown hook needs one to map shared memory.
	// The router refuses new sessions meanwhile.
	err := a.router.Close(ctx)
	a.mu.Lock()
	a.closed = true
	_ = a.opt.Listener.SetDeadline(time.Now()) // the socket itself belongs to the parent
	for c := range a.conns {
		c.Last(nil) // why it ends may still be on its way
	}
	a.mu.Unlock()
	a.wg.Wait()
	err = errors.Join(err, a.lines.Close(ctx))
	a.router.Rest()
	a.sessions.close()
	return err
}

// WorkerStarted and WorkerExited are what the launcher tells.
func (a *Agent) WorkerStarted(worker yr.ID, pid int, err error) {
	a.router.WorkerStarted(worker, pid, err)
}

// WorkerWaits is what the launcher tells of a worker that cannot start yet.
func (a *Agent) WorkerWaits(worker yr.ID, why string) { a.router.WorkerWaits(worker, why) }

// WorkerExited is documented at WorkerStarted.
func (a *Agent) WorkerExited(e launch.Exit) { a.router.WorkerExited(e) }

// Packages returns the URIs of the code of running programs.
func (a *Agent) Packages() []string { return a.router.Packages() }

// sign proves that a text comes from this node; the proof outlives the daemon.
func (a *Agent) sign(text string) string {
	m := hmac.New(sha256.New, []byte(cmp.Or(a.opt.SigningSecret, a.opt.Token)))
	m.Write([]byte(text))
	return hex.EncodeToString(m.Sum(nil)[:16])
}

func (a *Agent) accept(l net.Listener, host func(*session.Conn)) {
	for {
		nc, err := l.Accept()
		if err != nil {
			a.mu.Lock()
			closed := a.closed
			a.mu.Unlock()
			if closed || errors.Is(err, net.ErrClosed) {
				return
			}
			// Out of descriptors, most likely: let some go before trying again.
			a.opt.Log.Warn().Err(err).Msg("a session could not be accepted")
			time.Sleep(50 * time.Millisecond)
			continue
		}
		c, err := session.New(nc)
		if err != nil {
			_ = nc.Close()
			continue
		}
		host(c)
	}
}

// Accept takes a connection that a driver on another machine has made. Whoever calls knows that
// it may come in.
func (a *Agent) Accept(conn net.Conn) { a.AcceptAs(conn, nil) }

// AcceptAs is Accept for a driver that has proved a tenant's token. Its session ends with the token.
func (a *Agent) AcceptAs(conn net.Conn, grant *tokens.Grant) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed {
		_ = conn.Close()
		return
	}
	a.wg.Go(func() {
		fresh, err := a.lines.Carry(conn)
		if err != nil {
			a.opt.Log.Debug().Err(err).Msg("a line was not opened")
		} else if fresh != nil {
			a.host(session.Remote(fresh), origin{grant: grant})
		}
	})
}

// Connect makes the connection of a program inside this process, on which it says HELLO. With Map
// it makes the agent a Node of yr/sdk/go/session.
func (a *Agent) Connect(context.Context) (io.ReadWriteCloser, error) {
	ours, theirs := session.Pipe()
	a.host(session.Within(ours), origin{})
	return theirs, nil
}

// Map returns the descriptor of a segment of shared memory for such a program, which closes it.
func (a *Agent) Map(_ context.Context, m *wirepb.MapRequest) (int, error) {
	f, err := a.router.MapSegment(m)
	if err != nil {
		return -1, err
	}
	defer f.Close()
	fd, err := unix.FcntlInt(f.Fd(), unix.F_DUPFD_CLOEXEC, 0)
	return fd, yr.Wrap("map", yr.Internal, err)
}

// origin is what is known of a connection before its first frame. All fields may be zero.
type origin struct {
	tenant    yr.Tenant // whose socket it has come to
	grant     *tokens.Grant
	container *launch.Confinement
	closed    func() // is called when the connection has ended
}

// host serves a connection until it ends.
func (a *Agent) host(c *session.Conn, from origin) {
	if from.closed == nil {
		from.closed = func() {}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed {
		c.Close()
		from.closed()
		return
	}
	a.conns[c] = struct{}{}
	full := len(a.conns) > a.opt.MaxSessions
	a.wg.Go(func() {
		defer from.closed()
		dawdler := time.AfterFunc(a.opt.HelloTimeout, c.Close)
		a.serve(c, from, full, func() { dawdler.Stop() })
		c.Wait()
		dawdler.Stop()
		a.mu.Lock()
		delete(a.conns, c)
		a.mu.Unlock()
	})
}

// refuse tells the peer why, and closes.
func (a *Agent) refuse(c *session.Conn, err error) {
	a.opt.Log.Debug().Err(err).Msg("session refused")
	c.Last(wire.AppendMessage(nil, wire.Reject, 0, wire.StatusOf(err)))
}

// serve takes one connection from its first frame to its end. A node that is full
// reads that frame too: a peer that is cut off while it writes would miss the reason.
func (a *Agent) serve(c *session.Conn, from origin, full bool, opened func()) {
	h, body, fd, err := c.ReadFirst()
	if err != nil {
		closeFD(fd)
		if yr.CodeOf(err) == yr.FrameMalformed {
			a.refuse(c, err)
			return
		}
		c.Close()
		return
	}
	pid := 0
	if from.container != nil {
		pid, err = admitContained(c, h.Type, from.container)
	} else if from.tenant != "" && c.Local() { // the socket's permissions decide
		pid, _, err = c.Peer()
	} else if c.Local() {
		pid, err = a.admit(c)
	}
	if err == nil && full {
		err = yr.E("session", yr.RateLimited, "this node serves %d sessions, the most it may; close some", a.opt.MaxSessions)
	}
	if err != nil {
		closeFD(fd)
		a.refuse(c, err)
		return
	}
	if h.Type == wire.Map && c.Local() {
		closeFD(fd)
		a.mapSegment(c, body, pid)
		return
	}
	if h.Type == wire.Devices && c.Local() && a.opt.DeviceObjects != nil {
		closeFD(fd)
		a.serveDevices(c, from, body, pid, opened)
		return
	}
	if h.Type != wire.Hello {
		closeFD(fd)
		a.refuse(c, yr.E("session", yr.FrameMalformed, "the first frame is of type %d; a session opens with HELLO", h.Type))
		return
	}
	version, hello, err := wire.DecodeHello(body)
	var who identity
	if err == nil {
		who, err = a.identify(hello, from)
	}
	if err == nil {
		err = a.opt.Access.check(c, hello)
	}
	if err == nil && !c.IsWithin() && hello.GetRole() != uint32(yr.RoleWorker) && len(hello.GetResumeToken()) == 0 {
		err = descriptors.Check("session", descriptors.ForSession)
	}
	if err == nil && c.IsRemote() {
		err = a.receive(hello)
	}
	if err != nil {
		closeFD(fd)
		a.refuse(c, err)
		return
	}
	opened() // from here on the peer waits for the daemon
	atOwnSocket := c.Local() && from.container == nil && from.tenant == ""
	if atOwnSocket && hello.GetRole() == uint32(yr.RoleDriver) && a.opt.Lend != nil {
		a.opt.Lend(hello)
	}
	a.awaitFunction(hello.GetFunction())
	p := route.Peer{Conn: c, Version: version, PID: pid, Page: fd, ChecksKeys: len(a.opt.Access.Keys) > 0, TLS: a.opt.TLS, Limits: a.opt.Limiter != nil}
	p.Tenant, p.ChecksIDs, p.Confinement = who.tenant, who.checksIDs, from.container
	p.CallsActors = c.Local() && who.callsActors(hello)
	if id := hello.GetWorkerId(); len(id) == yr.IDLen {
		a.opt.Launcher.AwaitRunFile(yr.ID(id))
		if p.Limits {
			a.opt.Limiter.AwaitLimits(yr.ID(id))
		}
	}
	// During a slow restart, a process gives up its connection and makes another. To resume its session on the
	// abandoned one would end that session.
	if hello.GetResumeToken() != "" && c.HungUp() {
		closeFD(fd)
		c.Close()
		return
	}
	isWatched := hello.GetRole() != uint32(yr.RoleWorker) && !c.IsWithin()
	if isWatched {
		p.Remember = func(id yr.ID) { a.sessions.add(id, pid) }
	}
	s, err := a.router.Join(p, hello)
	if err != nil {
		a.refuse(c, err)
		return
	}
	defer who.whenEnded(func(cause error) { a.refuse(c, cause) })()
	var forget func()
	if isWatched {
		forget = a.watch(s, pid)
	}
	err = c.Serve(s)
	if forget != nil {
		forget()
	}
	if err != nil && yr.CodeOf(err) == yr.FrameMalformed {
		a.refuse(c, err)
	}
	a.router.Leave(s, err)
}

// awaitFunction gives the registry a moment to hear of a function: a node that has just
// started reads the records.
func (a *Agent) awaitFunction(urn string) {
	if urn == "" || a.opt.Functions == nil {
		return
	}
	if _, err := a.opt.Functions.Find(urn); yr.CodeOf(err) == yr.FunctionNotFound {
		ctx, cancel := context.WithTimeout(context.Background(), functionPatience)
		defer cancel()
		a.opt.Functions.Await(ctx)
	}
}

const functionPatience = 5 * time.Second

// admit lets in processes of the daemon's own user, root and guests.
func (a *Agent) admit(c *session.Conn) (pid int, err error) {
	pid, uid, err := c.Peer()
	if err != nil {
		return 0, yr.Wrap("session", yr.Unauthorized, err)
	}
	if own := uint32(os.Getuid()); uid != own && uid != 0 && !a.opt.Guests { //nolint:gosec // user ids fit
		return 0, yr.E("session", yr.Unauthorized, "user %d may not use a node of user %d; run the program as that user", uid, own)
	}
	return pid, nil
}

// authorize checks a cluster token, if one was given: the kernel has vouched for
// the user already, but a wrong token means the wrong cluster.
func (a *Agent) authorize(h *wirepb.Hello) error {
	if h.GetRole() == uint32(yr.RoleWorker) || h.GetToken() == "" {
		return nil
	}
	if !a.opt.Ring.Or(a.opt.Token)().Knows(h.GetToken()) { // a program that began before a rotation has a former one
		return yr.E("hello", yr.Unauthorized, "the token is not this cluster's; `yr start --master` printed it, and the file `token` in the data directory holds it")
	}
	return nil
}

// receive looks at the HELLO of a driver on another machine. Its workers have an interpreter of this one.
func (a *Agent) receive(h *wirepb.Hello) error {
	if h.GetRole() == uint32(yr.RoleWorker) {
		return yr.E("hello", yr.Unauthorized, "workers connect on their node")
	}
	h.Apart = true
	if h.GetRole() == uint32(yr.RoleDriver) {
		h.Interpreter = a.opt.Launcher.Match(context.Background(), yr.Tenant(h.GetTenant()),
			h.GetLanguage(), h.GetInterpreter(), h.GetLanguageVersion())
	}
	return nil
}

// mapSegment answers a MAP frame with a descriptor.
func (a *Agent) mapSegment(c *session.Conn, body []byte, pid int) {
	defer c.Close()
	m := &wirepb.MapRequest{}
	err := wire.DecodeMessage(wire.Map, body, m)
	var f *os.File
	if err == nil {
		f, err = a.router.MapSegment(m)
	}
	answer := wire.AppendMessage(nil, wire.Mapped, 0, wire.StatusOf(err))
	if err != nil {
		c.Last(answer)
		return
	}
	defer f.Close()
	if m.GetWritable() {
		a.chargeToNode(f, pid)
	}
	if err := c.SendDescriptor(answer, int(f.Fd())); err != nil {
		a.opt.Log.Debug().Err(err).Msg("a segment's descriptor was not taken")
	}
}
