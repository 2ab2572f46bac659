// Package inprocess is a node for the tests of packages that need a router, a store and a data system, but no
// daemon. Programs reach it through the Go client, over connections in memory, and its workers are goroutines.
// So a test may run it under testing/synctest.
package inprocess

import (
	"context"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"yr/agent/route"
	"yr/agent/session"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	core "yr/pkg/yr"
	"yr/sdk/go/yr"
	"yr/store"
	"yr/store/secondlevel"
)

// The resources of every node.
const (
	MilliCPU     = 4000
	SharedMemory = 64 << 20
)

// Options of a Node. Only Name is needed.
type Options struct {
	Name      core.Node
	Second    secondlevel.Level // where values of keys outlive memory
	StreamDir string            // where durable streams are kept
	Class     Class             // of all instances
}

// Node is a node without other nodes. It implements session.Node of the Go client, and pool.Agent.
type Node struct {
	*route.Router
	Store *store.Store

	t        testing.TB
	launcher launcher
	sessions sync.WaitGroup

	mu      sync.Mutex
	stopped bool
}

// Open starts a node, which is closed at the end of the test.
func Open(t testing.TB, o Options) *Node {
	t.Helper()
	n := &Node{t: t, Store: store.New(store.Options{Capacity: SharedMemory})}
	n.launcher = launcher{node: n, name: o.Name, class: o.Class, workers: map[core.ID]*Worker{}}
	require.NoError(t, n.Store.Open(t.Context()))
	n.Router = route.New(route.Options{
		Node: o.Name, Tag: core.NewTag(), NodeIP: "127.0.0.1", Version: "test", Grace: time.Second,
		Resources: core.Resources{core.CPU: core.Amount(MilliCPU), core.Memory: core.Amount(8192)},
		Store:     n.Store, Second: o.Second, StreamDir: o.StreamDir, Launcher: &n.launcher,
		Sign: func(string) string { return "signed" },
	})
	require.NoError(t, n.Open(t.Context()))
	t.Cleanup(n.Stop)
	return n
}

// Stop checks the node's invariants and closes it, as `yr stop` does. It may be called again.
func (n *Node) Stop() {
	n.mu.Lock()
	stopped := n.stopped
	n.stopped = true
	n.mu.Unlock()
	if stopped {
		return
	}
	ctx := context.Background()
	invariants := n.Check()
	require.NoError(n.t, n.Close(ctx))
	n.launcher.running.Wait()
	n.sessions.Wait()
	n.Rest()
	require.NoError(n.t, invariants)
	require.NoError(n.t, n.Store.Check())
	require.NoError(n.t, n.Store.Close(ctx))
}

// Client opens a session of a tenant, which is closed at the end of the test.
func (n *Node) Client(tenant string) *yr.Client {
	n.t.Helper()
	c, err := yr.Open(n.t.Context(), yr.Options{Node: n, Tenant: tenant})
	require.NoError(n.t, err)
	n.t.Cleanup(func() { _ = c.Close() })
	return c
}

// Connect implements session.Node.
func (n *Node) Connect(context.Context) (io.ReadWriteCloser, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.stopped {
		return nil, core.E("connect", core.Communication, "the node has stopped")
	}
	ours, theirs := session.Pipe()
	n.sessions.Go(func() {
		c := session.Within(ours)
		n.serve(c)
		c.Wait()
	})
	return theirs, nil
}

func (n *Node) serve(c *session.Conn) {
	_, body, _, err := c.ReadFirst()
	if err != nil {
		c.Close()
		return
	}
	var s *route.Session
	version, hello, err := wire.DecodeHello(body)
	if err == nil {
		s, err = n.Join(route.Peer{Conn: c, Version: version, Page: -1}, hello)
	}
	if err != nil {
		c.Last(wire.AppendMessage(nil, wire.Reject, 0, wire.StatusOf(err)))
		return
	}
	n.Leave(s, c.Serve(s))
}

// Map implements session.Node.
func (n *Node) Map(_ context.Context, m *wirepb.MapRequest) (int, error) {
	f, err := n.MapSegment(m)
	if err != nil {
		return -1, err
	}
	defer f.Close()
	return unix.FcntlInt(f.Fd(), unix.F_DUPFD_CLOEXEC, 0)
}
