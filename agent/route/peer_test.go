package route_test

import (
	"cmp"
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"

	"yr/agent/instances"
	"yr/agent/launch"
	"yr/agent/names"
	"yr/agent/route"
	"yr/agent/session"
	"yr/pkg/quota"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/store"
	"yr/store/secondlevel"
	"yr/test/inprocess"
)

// A node for tests: a real router, store and registry; the processes are goroutines
// of this one. Tests connect in memory and run on virtual time, and benchmarks
// connect to a Unix socket. A task's arguments are a command to the worker
// (see worker.run), so that each test says what its functions do.
type node struct {
	places [1 << 16]byte // survives a crash

	keeper instances.Records // from the next router on; nil: none
	t      testing.TB
	router *route.Router
	store  *store.Store
	// connect makes a connection, on which nothing was said yet.
	connect func() (net.Conn, error)
	socket  string // of a benchmark

	name                   yr.Node
	tag                    yr.Tag
	cluster                route.Cluster
	lab                    *lab
	kept                   *kept
	disk                   *store.Disk
	spillDir               string
	diskSize               uint64
	registry               names.Registry
	names                  *daemonsNames     // the same, for the present daemon
	second                 secondlevel.Level // of keys, from the next daemon on
	resources              yr.Resources
	devices                map[string][]int
	quotas                 *quota.Ledger
	serving                sync.WaitGroup
	workerLog, instanceLog workerLog

	resumeDelay atomic.Int64 // before a worker connects to the next daemon
	exitDelay   atomic.Int64 // between the end of a worker's connection and its exit

	mu      sync.Mutex
	workers map[yr.ID]*worker
	exited  map[yr.ID]bool
	conns   []*session.Conn
	down    bool // between two daemons: connections wait in the backlog
	starts  int
	last    launch.Spec // that was started
	failing error       // what starting a worker ends in
}

func newNode(t testing.TB, resources yr.Resources, options ...func(*node)) *node {
	t.Helper()
	return newNodeOf(t, "node-1", resources, newNames(), nil, options...)
}

func newNodeOf(t testing.TB, name yr.Node, resources yr.Resources, registry names.Registry, others *lab, options ...func(*node)) *node {
	t.Helper()
	n := &node{
		t: t, diskSize: 512 * mib, workers: map[yr.ID]*worker{}, exited: map[yr.ID]bool{},
		kept: &kept{files: map[string]*os.File{}}, resources: resources, name: name, tag: yr.NewTag(), registry: registry,
	}
	for _, option := range options {
		option(n)
	}
	if others != nil {
		n.cluster, n.lab = others.add(n), others
	}
	n.store = store.New(store.Options{Capacity: 64 << 20, Keep: n.kept.keep, Drop: n.kept.drop, Log: zerolog.Nop()})
	require.NoError(t, n.store.Open(t.Context()))
	n.spillDir = filepath.Join(t.TempDir(), "spill")
	n.openDisk()
	n.router = n.newRouter()
	require.NoError(t, n.router.Open(t.Context()))
	l := n.listen()
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			nc, err := l.Accept()
			if err != nil {
				return
			}
			wg.Go(func() { n.serve(nc) })
		}
	})
	t.Cleanup(func() {
		require.NoError(t, n.router.Check())
		require.NoError(t, n.store.Check())
		ctx := context.Background()
		closing, cancel := context.WithTimeout(ctx, 10*time.Minute) // on virtual time, an endless wait would spin
		defer cancel()
		require.NoError(t, n.router.Close(closing))
		_ = l.Close()
		wg.Wait()
		n.router.Rest()
		require.NoError(t, n.store.Close(ctx))
		require.NoError(t, n.disk.Check())
		require.NoError(t, n.disk.Close(ctx))
		for name := range n.kept.files {
			n.kept.drop(name)
		}
	})
	return n
}

// listen opens the node's listener, and sets connect.
func (n *node) listen() net.Listener {
	if _, benchmark := n.t.(*testing.B); !benchmark {
		l := inprocess.Listen()
		n.connect = func() (net.Conn, error) { return l.Dial(context.Background()) }
		return l
	}
	n.socket = filepath.Join(n.t.TempDir(), "s")
	n.connect = func() (net.Conn, error) { return net.Dial("unix", n.socket) }
	l, err := net.Listen("unix", n.socket)
	require.NoError(n.t, err)
	return l
}

func (n *node) newRouter() *route.Router {
	n.names = &daemonsNames{Registry: n.registry}
	return route.New(route.Options{
		Places: n.places[:],
		Node:   n.name, Tag: n.tag, Cluster: n.cluster, NodeIP: "127.0.0.1", Version: "test", LogDir: "logs", Resources: n.resources,
		Store: n.store, Disk: n.disk, Second: n.second, Launcher: n, Registry: n.names, Log: zerolog.Nop(), Grace: time.Second,
		MaxPriority: 10, Preemption: true, Keeper: n.keeper, WorkerLog: &n.workerLog, InstanceLog: &n.instanceLog,
		Devices: n.devices, Quotas: n.quotas,
		Sign: func(string) string { return "signed" },
	})
}

func (n *node) serve(nc net.Conn) {
	c := session.Remote(nc)
	if socket, ok := nc.(*net.UnixConn); ok {
		var err error
		if c, err = session.New(socket); err != nil {
			return
		}
	}
	first, body, fd, err := c.ReadFirst()
	if err != nil {
		c.Close()
		return
	}
	if first.Type == wire.Map {
		n.mapSegment(c, body)
		return
	}
	_, h, err := wire.DecodeHello(body)
	if err == nil {
		r := n.await(c)
		defer n.serving.Done()
		var s *route.Session
		if s, err = r.Join(route.Peer{Conn: c, Version: 1, PID: os.Getpid(), Page: fd}, h); err == nil {
			r.Leave(s, c.Serve(s))
			return
		}
	}
	c.Last(wire.AppendMessage(nil, wire.Reject, 0, wire.StatusOf(err)))
}

// mapSegment hands out the descriptor of a segment, as the agent does.
func (n *node) mapSegment(c *session.Conn, body []byte) {
	defer c.Close()
	m := &wirepb.MapRequest{}
	err := wire.DecodeMessage(wire.Map, body, m)
	var f *os.File
	if err == nil {
		f, err = n.current().MapSegment(m)
	}
	if err != nil {
		c.Last(wire.AppendMessage(nil, wire.Mapped, 0, wire.StatusOf(err)))
		return
	}
	defer f.Close()
	_ = c.SendDescriptor(wire.AppendMessage(nil, wire.Mapped, 0, wire.StatusOf(nil)), int(f.Fd())) // a client that went needs none
}

// await is the router that serves a connection, once there is one. The caller
// says when it has served it.
func (n *node) await(c *session.Conn) *route.Router {
	for {
		n.mu.Lock()
		if !n.down {
			n.conns = append(n.conns, c)
			n.serving.Add(1)
			r := n.router
			n.mu.Unlock()
			return r
		}
		n.mu.Unlock()
		time.Sleep(time.Millisecond)
	}
}

// untilHeld waits until some worker runs a task that is held.
func (n *node) untilHeld() {
	n.t.Helper()
	require.Eventually(n.t, func() bool {
		n.mu.Lock()
		defer n.mu.Unlock()
		for _, w := range n.workers {
			if w.held.Load() {
				return true
			}
		}
		return false
	}, 5*time.Second, time.Millisecond)
}

// Start and Kill play the launcher.
func (n *node) Start(s launch.Spec) {
	n.mu.Lock()
	n.starts++
	n.last = s
	failing := n.failing
	n.mu.Unlock()
	go func() {
		if failing != nil {
			n.current().WorkerStarted(s.Worker, 0, failing)
			return
		}
		n.current().WorkerStarted(s.Worker, 1, nil)
		nc, err := n.connect()
		if err != nil { // the test ended while the worker started
			return
		}
		prefix := n.tag.NewPrefix()
		w := &worker{peer: &peer{nc: nc, prefix: prefix}, node: n, id: s.Worker, released: make(chan string, 16)}
		w.send(wire.AppendHello(nil, 1, 1, &wirepb.Hello{
			Role: uint32(yr.RoleWorker), Prefix: prefix.String(), WorkerId: s.Worker[:], Token: s.Token, Language: "test",
		}))
		n.mu.Lock()
		if n.exited[s.Worker] { // killed while it connected; the router waits for the connection to end
			n.mu.Unlock()
			_ = w.nc.Close()
			return
		}
		n.workers[s.Worker] = w
		n.mu.Unlock()
		w.run()
	}()
}

// Warm has nothing to warm.
func (n *node) Warm(yr.Tenant, string, string, map[string]string) {}

func (n *node) Knows(language string) error {
	if language == "cpp" {
		return yr.E(`language "cpp"`, yr.UserCodeLoad, "this node has no workers for it")
	}
	return nil
}

func (n *node) Kill(id yr.ID) {
	n.mu.Lock()
	w, down := n.workers[id], n.down
	n.mu.Unlock()
	if down { // the daemon that wants it has crashed
		return
	}
	go n.exit(w, id, "killed by SIGKILL")
}

func (n *node) exit(w *worker, id yr.ID, text string) {
	n.mu.Lock()
	w = cmp.Or(w, n.workers[id])
	delete(n.workers, id)
	n.exited[id] = true
	if w != nil {
		w.dead.Store(true)
		_ = w.nc.Close()
	}
	n.mu.Unlock()
	time.Sleep(time.Duration(n.exitDelay.Load()))
	n.current().WorkerExited(launch.Exit{Worker: id, PID: 1, Text: text})
}

func (n *node) lastStarted() launch.Spec {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.last
}

func (n *node) started() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.starts
}

// peer is one end of a session as an SDK has it.
type peer struct {
	nc      net.Conn
	buf     []byte
	chunk   [64 << 10]byte
	welcome wirepb.Welcome
	prefix  yr.Prefix
	seq     uint64
}

func dial(n *node, hello []byte) *peer {
	nc, err := n.connect()
	require.NoError(n.t, err)
	p := &peer{nc: nc}
	p.send(hello)
	return p
}

func (p *peer) send(b []byte) { _, _ = p.nc.Write(b) }

var errTimeout = errors.New("no frame came in time")

// next returns the next frame.
func (p *peer) next(patience time.Duration) (wire.Header, []byte, error) {
	for {
		if h, body, rest, err := wire.Next(p.buf); err == nil {
			p.buf = rest
			return h, append([]byte(nil), body...), nil
		}
		_ = p.nc.SetReadDeadline(time.Now().Add(patience))
		n, err := p.nc.Read(p.chunk[:])
		if n == 0 || err != nil {
			if errors.Is(err, os.ErrDeadlineExceeded) {
				err = errTimeout
			}
			return wire.Header{}, nil, err
		}
		p.buf = append(p.buf, p.chunk[:n]...)
	}
}

// driver is a peer with the manners of a driver.
type driver struct {
	*peer
	t       testing.TB
	n       *node
	numbers uint32
	results map[yr.ID]outcome
	items   map[yr.ID][]outcome
	events  map[string]*wirepb.InstanceEvent
	done    map[uint64]*wirepb.Status
	found   map[uint64]*wirepb.Found
	leased  map[uint64]*wirepb.Lease
	groups  map[uint64]*wirepb.GroupAnswer
	objects map[yr.ID]outcome
	freed   []yr.Place
	corr    uint64
	pongs   int
	other   func(h wire.Header, body []byte) // frames that are not of drivers
}

// settle returns when the node has handled everything that was sent.
func (d *driver) settle() {
	d.t.Helper()
	want := d.pongs + 1
	d.send(wire.AppendEmpty(nil, wire.Ping, 1))
	d.until("PONG", func() bool { return d.pongs == want })
}

type outcome struct {
	text string
	code yr.Code
	v    []wire.Value
}

func (n *node) driver(h *wirepb.Hello) *driver {
	prefix := n.tag.NewPrefix()
	if h.Prefix, h.Language = prefix.String(), "test"; h.Role == 0 {
		h.Role = uint32(yr.RoleDriver)
	}
	d := &driver{
		peer: dial(n, wire.AppendHello(nil, 1, 1, h)), t: n.t, n: n,
		results: map[yr.ID]outcome{}, items: map[yr.ID][]outcome{}, events: map[string]*wirepb.InstanceEvent{}, done: map[uint64]*wirepb.Status{},
		found: map[uint64]*wirepb.Found{}, leased: map[uint64]*wirepb.Lease{}, objects: map[yr.ID]outcome{}, groups: map[uint64]*wirepb.GroupAnswer{},
	}
	d.prefix = prefix
	head, body, err := d.next(5 * time.Second)
	require.NoError(n.t, err)
	require.Equal(n.t, wire.Welcome, head.Type)
	require.NoError(n.t, wire.DecodeMessage(wire.Welcome, body, &d.welcome))
	n.t.Cleanup(func() { _ = d.nc.Close() })
	return d
}

func (d *driver) id() yr.ID {
	d.seq++
	return d.prefix.ID(d.seq)
}

func (d *driver) define(o *wirepb.Options) uint32 {
	d.numbers++
	d.send(wire.AppendMessage(nil, wire.Define, 0, &wirepb.Function{Number: d.numbers, CodeId: []byte("code"), Name: "m.f", Code: []byte("f"), Options: o}))
	return d.numbers
}

// call sends a call of one result and returns its id.
func (d *driver) call(target uint32, command string, deps ...yr.ID) yr.ID {
	id := d.id()
	var packed wire.IDs
	for _, dep := range deps {
		packed = append(packed, dep[:]...)
	}
	d.send(wire.AppendCall(nil, 0, &wire.Call{ID: id, Target: target, Returns: 1, NVals: len(deps), Deps: packed, Args: []byte(command)}))
	return id
}

func (d *driver) create(name string, o *wirepb.Options, command string) (uint32, yr.ID) {
	return d.createOf("m.C", name, o, command)
}

// createOf makes an instance of a class.
func (d *driver) createOf(class, name string, o *wirepb.Options, command string) (uint32, yr.ID) {
	d.numbers++
	id := d.id()
	o.Name, o.Ordered, o.ScheduleTimeoutMs = name, true, -1
	d.send(wire.AppendMessage(nil, wire.Create, 0, &wirepb.Create{
		Number: d.numbers, InstanceId: id[:], CodeId: []byte("class"), Name: class, Code: []byte("C"), Options: o, Args: []byte(command),
	}))
	return d.numbers, id
}

// ask sends a request and waits for the answer that ok finds.
func (d *driver) until(what string, ok func() bool) {
	d.t.Helper()
	for end := time.Now().Add(10 * time.Second); !ok(); {
		require.True(d.t, time.Now().Before(end), "waited for %s; have results %v, events %v", what, d.results, d.events)
		h, body, err := d.next(time.Second)
		if errors.Is(err, errTimeout) {
			continue
		}
		require.NoError(d.t, err, "while waiting for %s", what)
		d.take(h, body)
	}
}

func (d *driver) take(h wire.Header, body []byte) {
	switch h.Type {
	case wire.ResultType:
		if h.Flags&wire.Item != 0 {
			var v wire.Value
			id, index, err := wire.DecodeItem(body, &v)
			require.NoError(d.t, err)
			require.Len(d.t, d.items[id], int(index), "items come in order and once") //nolint:gosec // small
			d.items[id] = append(d.items[id], outcomeOf([]wire.Value{v}))
			return
		}
		id, values, _, err := wire.DecodeResult(body, nil)
		require.NoError(d.t, err)
		d.results[id] = outcomeOf(values)
	case wire.ObjectType:
		var v wire.Value
		id, _, err := wire.DecodeObject(body, &v)
		require.NoError(d.t, err)
		d.objects[id] = outcomeOf([]wire.Value{v})
	case wire.Instance:
		e := &wirepb.InstanceEvent{}
		require.NoError(d.t, wire.DecodeMessage(h.Type, body, e))
		d.events[string(e.GetInstanceId())] = e
	case wire.Done:
		m := &wirepb.Status{}
		require.NoError(d.t, wire.DecodeMessage(h.Type, body, m))
		d.done[h.Corr] = m
	case wire.Found:
		m := &wirepb.Found{}
		require.NoError(d.t, wire.DecodeMessage(h.Type, body, m))
		d.found[h.Corr] = m
	case wire.Leased:
		m := &wirepb.Lease{}
		require.NoError(d.t, wire.DecodeMessage(h.Type, body, m))
		d.leased[h.Corr] = m
	case wire.GroupAnswer:
		m := &wirepb.GroupAnswer{}
		require.NoError(d.t, wire.DecodeMessage(h.Type, body, m))
		d.groups[h.Corr] = m
	case wire.Freed:
		places, err := wire.DecodeFreed(body)
		require.NoError(d.t, err)
		d.freed = append(d.freed, places...)
	case wire.Pong:
		d.pongs++
	case wire.Reject:
		m := &wirepb.Status{}
		require.NoError(d.t, wire.DecodeMessage(h.Type, body, m))
		d.t.Fatalf("rejected: %v", m)
	default:
		if d.other != nil {
			d.other(h, body)
		}
	}
}

func outcomeOf(values []wire.Value) outcome {
	o := outcome{v: values}
	if len(values) == 1 {
		o.text, o.code = string(values[0].Data), values[0].Code
	}
	return o
}

func (d *driver) result(id yr.ID) outcome {
	d.t.Helper()
	d.until("result of "+id.String(), func() bool { _, ok := d.results[id]; return ok })
	return d.results[id]
}

func (d *driver) event(id yr.ID, state yr.InstanceState) *wirepb.InstanceEvent {
	d.t.Helper()
	d.until("instance "+state.String(), func() bool {
		e := d.events[id.String()]
		return e != nil && yr.InstanceState(e.GetState()) == state //nolint:gosec // small
	})
	return d.events[id.String()]
}

// request sends a frame with a fresh correlation number and waits for its DONE.
func (d *driver) request(frame func(corr uint64) []byte) *wirepb.Status {
	d.t.Helper()
	d.corr++
	corr := d.corr
	d.send(frame(corr))
	d.until("DONE", func() bool { return d.done[corr] != nil })
	return d.done[corr]
}

func (*node) ApplyWeight(yr.ID) {}

func (*node) SetPaused(yr.ID, bool) bool { return false }
