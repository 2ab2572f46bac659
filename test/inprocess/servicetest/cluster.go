// Package servicetest runs function services in the process of a test, for the tests of workloads/services and
// gateway/frontend. The nodes share their records and a network in memory. Each node has a router that knows no other
// node, so instances run where their queue is.
package servicetest

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
	"yr/pkg/durable/engine"
	"yr/pkg/functions"
	"yr/pkg/yr"
	"yr/scheduler"
	"yr/test/inprocess"
	"yr/workloads/ownership"
	"yr/workloads/pool"
	"yr/workloads/services"
)

// Cluster is the records and the network of its nodes. All of it ends with the test.
type Cluster struct {
	Records *engine.Memory

	t         testing.TB
	code      sync.Map // Code by the handler's name
	names     sync.Map // its keys are the nodes
	listeners sync.Map // *inprocess.Listener by protocol and address
	readDelay atomic.Int64
}

// Node is a master with its services.
type Node struct {
	*services.Services
	Name     yr.Node
	Agent    *inprocess.Node
	Registry *functions.Registry

	cluster *Cluster
}

// New makes a cluster without nodes.
func New(t testing.TB) *Cluster {
	c := &Cluster{t: t, Records: engine.NewMemory()}
	c.open(c.Records)
	return c
}

func (c *Cluster) open(part interface {
	Open(context.Context) error
	Close(context.Context) error
}) {
	c.t.Helper()
	require.NoError(c.t, part.Open(c.t.Context()))
	c.t.Cleanup(func() { require.NoError(c.t, part.Close(context.Background())) })
}

// Network is one protocol of a node, whose address is its name.
func (c *Cluster) Network(node yr.Node, protocol string) ownership.Network {
	listener := inprocess.Listen()
	c.listeners.Store(protocol+" "+string(node), listener)
	return ownership.Network{Listener: listener, Dial: func(ctx context.Context, address string) (net.Conn, error) {
		if host, _, err := net.SplitHostPort(address); err == nil { // HTTP clients add a port
			address = host
		}
		found, ok := c.listeners.Load(protocol + " " + address)
		if !ok {
			return nil, fmt.Errorf("no node %s", address)
		}
		return found.(*inprocess.Listener).Dial(ctx)
	}}
}

// Node starts a node.
func (c *Cluster) Node(name yr.Node) *Node {
	c.t.Helper()
	n := &Node{Name: name, cluster: c, Registry: functions.New(functions.Options{Node: name, Records: c.Records})}
	n.Agent = inprocess.Open(c.t, inprocess.Options{Name: name, Class: c.newHost})
	c.open(n.Registry)
	c.names.Store(name, nil)
	member := ownership.New(ownership.Options{
		Node: name, Address: string(name), Master: true, Records: c.Records, Nodes: c.nodes,
	})
	c.open(member)
	workers := pool.New(pool.Options{
		Member: member, Agent: n.Agent, Network: c.Network(name, "workers"),
		Locate: func(_ context.Context, node yr.Node) (string, error) { return string(node), nil },
	})
	c.open(workers)
	tunnels := c.Network(name, "apps")
	n.Services = services.New(services.Options{
		Member: member, Owners: c.Network(name, "owners"), Workers: workers, Registry: n.Registry,
		Records: slowRecords{c.Records, &c.readDelay}, Scale: scheduler.Scale, Tunnels: tunnels.Listener, Dial: tunnels.Dial,
	})
	c.open(n.Services)
	return n
}

// DelayReads makes the services wait so long for each record that they read by its key.
func (c *Cluster) DelayReads(d time.Duration) { c.readDelay.Store(int64(d)) }

type slowRecords struct {
	durable.Store
	delay *atomic.Int64
}

func (r slowRecords) Get(ctx context.Context, key string) (durable.Record, bool, error) {
	time.Sleep(time.Duration(r.delay.Load()))
	return r.Store.Get(ctx, key)
}

func (c *Cluster) nodes(context.Context) (all []yr.NodeView, _ error) {
	for name := range c.names.Range {
		node, _ := name.(yr.Node)
		all = append(all, yr.NodeView{ID: node, Address: string(node), State: yr.NodeReady})
	}
	return all, nil
}

func (c *Cluster) newHost(w *inprocess.Worker) inprocess.Instance {
	found, _ := c.code.Load(w.Env["RUNTIME_HANDLER"])
	code, _ := found.(Code)
	return (&host{worker: w, code: code}).call
}

// URN names a version of a function of the service "demo".
func URN(name, version string) yr.URN {
	return yr.URN{Tenant: yr.DefaultTenant, Name: yr.ServiceName("demo", name), Version: version}
}

// Function describes the draft of a function of the service "demo", and gives all nodes its code.
func (c *Cluster) Function(name string, service yr.Service, code Code) *yr.Function {
	handler := "app." + rand.Text()
	c.code.Store(handler, code)
	return &yr.Function{URN: URN(name, "latest").String(), Kind: yr.KindService, Runtime: "python3", Handler: handler, Service: service}
}

// Deploy registers a function of the service "demo", or replaces its draft.
func (n *Node) Deploy(name string, service yr.Service, code Code) *yr.Function {
	n.cluster.t.Helper()
	return n.Store(n.cluster.Function(name, service, code))
}

// Store is Deploy for a description that the caller has made.
func (n *Node) Store(f *yr.Function) *yr.Function {
	t := n.cluster.t
	t.Helper()
	u, err := yr.ParseURN(f.URN)
	require.NoError(t, err)
	if old := n.Registry.Get(u); old != nil {
		require.NoError(t, n.Registry.Update(t.Context(), f, old.Revision))
	} else {
		require.NoError(t, n.Registry.Register(t.Context(), f))
	}
	return f
}
