// Package ownertest assembles the owners of a node's state without a router, for their tests. The test plays the
// processes and the peers: it calls the owners directly, and reads the frames that they send. Use it under synctest.
package ownertest

import (
	"context"
	"errors"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"

	"yr/agent/calls"
	"yr/agent/capacity"
	"yr/agent/jobs"
	"yr/agent/launch"
	"yr/agent/loop"
	"yr/agent/objects"
	"yr/agent/peers"
	"yr/agent/workers"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/store"
)

// Conn records frames. It is a loop.Link and a peers.Link.
type Conn struct{ sent []byte }

// Frame is a recorded frame.
type Frame struct {
	wire.Header
	Body []byte
}

// Append implements loop.Link.
func (c *Conn) Append(frames []byte) int {
	return c.Queue(func(dst []byte) []byte { return append(dst, frames...) })
}

// Queue implements peers.Link.
func (c *Conn) Queue(add func([]byte) []byte) int {
	c.sent = add(c.sent)
	return 0
}

// Flush implements peers.Link.
func (*Conn) Flush() {}

// WaitWritable implements peers.Link.
func (*Conn) WaitWritable() {}

// Begin implements peers.Link.
func (c *Conn) Begin() { c.sent = nil }

// Heard implements peers.Link.
func (*Conn) Heard() time.Time { return time.Now() }

// Take returns the frames of the given types that were sent since the last Take.
func (c *Conn) Take(types ...wire.Type) (frames []Frame) {
	for len(c.sent) > 0 {
		var f Frame
		f.Header, f.Body, c.sent, _ = wire.Next(c.sent)
		if slices.Contains(types, f.Type) {
			frames = append(frames, f)
		}
	}
	return frames
}

// Cluster is a peers.Cluster with one link, and a leader that knows no other node.
type Cluster struct{ Conn }

// Link implements peers.Cluster.
func (c *Cluster) Link(yr.Node) peers.Link { return &c.Conn }

// Tagged implements peers.Cluster.
func (*Cluster) Tagged(yr.Tag) (yr.Node, bool) { return "", false }

// Locate implements peers.Cluster.
func (*Cluster) Locate(context.Context, yr.Tag) (yr.Node, error) {
	return "", yr.E("locate", yr.ObjectNotFound, "no such node")
}

// Fetch implements objects.Cluster. The bytes never arrive.
func (*Cluster) Fetch(ctx context.Context, _ yr.Node, _ yr.ID, _ func(int64) ([]byte, error)) error {
	<-ctx.Done()
	return ctx.Err()
}

// Node is the owners up to the workers.
type Node struct {
	*loop.Loop
	workers.Options
	Workers  *workers.Table
	Job      *jobs.Job
	Link     *Cluster
	Started  []launch.Spec
	Killed   []yr.ID
	Weighted []yr.ID
	Memory   *store.Store
	Disk     *store.Disk // nil without WithDisk
	Places   []byte      // what survives a crash of the daemon; nil unless an option sets it

	t testing.TB
}

type launcher struct{ n *Node }

func (l launcher) Start(spec launch.Spec)                          { l.n.Started = append(l.n.Started, spec) }
func (l launcher) Kill(id yr.ID)                                   { l.n.Killed = append(l.n.Killed, id) }
func (launcher) Warm(yr.Tenant, string, string, map[string]string) {}
func (l launcher) ApplyWeight(id yr.ID)                            { l.n.Weighted = append(l.n.Weighted, id) }
func (launcher) SetPaused(yr.ID, bool) bool                        { return false }
func (launcher) Knows(string) error                                { return nil }

// noKeys is a data system without keys.
type noKeys struct{}

func (noKeys) Evict(uint64)                   {}
func (noKeys) EvictOf(yr.Tenant, uint64)      {}
func (noKeys) EvictFromDisk([][]byte, func()) {}
func (noKeys) Trim()                          {}
func (noKeys) ReportUsers(map[string]uint64)  {}
func (noKeys) PostWhole(f func())             { f() }
func (noKeys) Post(f func())                  { f() }
func (noKeys) Whole(f func())                 { f() }

// WithDisk is an option of New that lets the node spill objects.
func WithDisk(n *Node) {
	n.Disk = store.NewDisk(store.DiskOptions{Dir: n.t.TempDir(), Capacity: 64 << 20, Log: zerolog.Nop()})
	require.NoError(n.t, n.Disk.Open(n.t.Context()))
	n.t.Cleanup(func() { require.NoError(n.t, n.Disk.Close(context.Background())) })
}

// New returns a node with one job, whose workers need no resources.
func New(t testing.TB, options ...func(*Node)) *Node {
	memory := store.New(store.Options{Capacity: 4 << 20, Log: zerolog.Nop()})
	require.NoError(t, memory.Open(t.Context()))
	n := &Node{t: t, Link: &Cluster{}, Memory: memory}
	for _, option := range options {
		option(n)
	}
	n.Loop = loop.New(loop.Options{Node: "own", Tag: yr.Tag([]byte("own")), Log: zerolog.Nop(), BeforeUnlock: func() { n.Capacity.Schedule(n.Workers.Schedule) }})
	n.Peers = peers.New(n.Loop, peers.Options{Cluster: n.Link, Linked: func(yr.Node, peers.Link) {}, Lost: func(loss *peers.Loss) {
		n.Workers.PeerLost(loss)
		n.Calls.PeerLost(loss)
		n.Objects.PeerLost(loss)
	}})
	n.Objects = objects.New(n.Loop, n.Peers, objects.Options{Store: memory, Disk: n.Disk, Places: n.Places, Cluster: n.Link})
	n.Objects.KeyValues(nil)
	n.Capacity = capacity.New(n.Loop, n.Peers, capacity.Options{Resources: yr.Resources{}})
	n.Jobs = jobs.New(n.Loop, n.Peers, n.Objects, nil)
	n.Calls = calls.New(n.Loop, n.Peers, n.Objects, nil, nil)
	n.Objects.Attach(n.Calls, noKeys{})
	n.Launcher, n.MaxWorkers = launcher{n}, 100
	n.Workers = workers.New(n.Loop, n.Options)
	n.Do(func() { n.Job = n.Jobs.Ensure(&wirepb.Hello{}) })
	t.Cleanup(func() {
		n.Close()
		require.NoError(t, errors.Join(n.Objects.Check(), n.Calls.Check(), n.Capacity.Check(), memory.Close(context.Background())))
	})
	return n
}

// Peer connects the other end of Link.
func (n *Node) Peer() *peers.Peer { return n.PeerNamed("far") }

// PeerNamed connects another peer. Its name is also its tag.
func (n *Node) PeerNamed(name string) *peers.Peer {
	n.Peers.Connected(yr.Node(name), 1, true, &wirepb.Greet{})
	p := n.Peers.Get(yr.Node(name))
	require.NoError(n.t, n.Peers.HandleGreet(p, &wirepb.Greet{Tag: name}))
	return p
}

// Process is a session of the node's job.
type Process struct {
	*calls.Caller
	Conn *Conn

	n    *Node
	last uint64
}

// Process adds a session.
func (n *Node) Process() *Process {
	conn := &Conn{}
	client := n.Objects.NewClient(n.LinkOutput(conn), objects.ClientOptions{ID: n.Tag.NewPrefix().ID(0), Job: n.Job.ID, Evicts: true})
	return &Process{Caller: &calls.Caller{Client: client, Job: n.Job}, Conn: conn, n: n}
}

// Connect plays the process of the worker that was started last. page may be nil.
func (n *Node) Connect(page *os.File) (*workers.Worker, *Process) {
	spec, p := n.Started[len(n.Started)-1], n.Process()
	w, err := n.Workers.Authenticate(&wirepb.Hello{WorkerId: spec.Worker[:], Token: spec.Token}, PID)
	require.NoError(n.t, err)
	n.Do(func() { w.Connect(p.Client, page) })
	return w, p
}

// NewID returns the session's next ID.
func (p *Process) NewID() yr.ID {
	p.last += 100 // leaves IDs for the items of a generator
	return p.ID.Prefix().ID(p.last)
}

// Put makes an object of a size.
func (p *Process) Put(size int) yr.ID {
	id := p.NewID()
	o, err := p.Claim(id)
	require.NoError(p.n.t, err)
	require.NoError(p.n.t, p.n.Objects.Set(p.Client, o, &wire.Value{Data: make([]byte, size)}))
	return id
}

// Call makes a call with one result.
func (p *Process) Call(target calls.Target, arguments ...yr.ID) *calls.Call {
	m := wire.Call{ID: p.NewID(), Returns: 1, NVals: len(arguments)}
	for _, id := range arguments {
		m.Deps = append(m.Deps, id[:]...)
	}
	return p.Submit(target, 0, &m)
}

// Submit makes any call.
func (p *Process) Submit(target calls.Target, flags uint8, m *wire.Call) *calls.Call {
	c, err := calls.Decode(flags, wire.AppendCall(nil, flags, m)[wire.HeaderLen:])
	require.NoError(p.n.t, err)
	c.Job, c.Target = p.Job, target
	p.n.Do(func() { err = p.n.Calls.Accept(p.Caller, c) })
	require.NoError(p.n.t, err)
	p.n.Calls.Spill(p.TakeSpill())
	return c
}

// Tasks returns the calls that a worker's process was sent since the last Take.
func (p *Process) Tasks() (ids []yr.ID) {
	for _, f := range p.Conn.Take(wire.TaskType) {
		ids = append(ids, wire.TaskID(f.Body))
	}
	return ids
}

// Answer has a worker return an empty value.
func (p *Process) Answer(w *workers.Worker, c *calls.Call) {
	p.n.Do(func() {
		w.Frames().Result(c.Delivery(), c.ID, []wire.Value{{}}, p.Client)
		w.Frames().EndOfResults(1)
	})
}

// PID is the process ID with which workers connect. It is above the kernel's limit, so no process has it.
const PID = 1 << 23
