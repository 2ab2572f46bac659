package gateway

// Handlers and workloads use their node only through these SDK clients, so their work appears in lists like any program's.

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	core "yr/pkg/yr"
	"yr/sdk/go/session"
	"yr/sdk/go/yr"
)

// Clients holds one Go SDK client per tenant, connected to the gateway's own node in memory. It must be closed.
type Clients struct {
	node session.Node

	mu     sync.Mutex
	open   map[core.Tenant]*pendingClient
	closed bool
}

// pendingClient is a client that is being opened. client and err are set before ready is closed.
type pendingClient struct {
	ready  chan struct{}
	client *yr.Client
	err    error
}

// NewClients returns Clients that connect to node on first use.
func NewClients(node session.Node) *Clients {
	return &Clients{node: node, open: make(map[core.Tenant]*pendingClient)}
}

// ForTenant returns a tenant's client. The client is shared, so callers must not close it.
func (c *Clients) ForTenant(ctx context.Context, tenant core.Tenant) (*yr.Client, error) {
	if tenant == "" {
		tenant = core.DefaultTenant
	}
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return nil, core.E("gateway", core.Finalized, "the node is shutting down")
	}
	o := c.open[tenant]
	if o == nil {
		o = &pendingClient{ready: make(chan struct{})}
		c.open[tenant] = o
		c.mu.Unlock()
		o.client, o.err = yr.Open(ctx, yr.Options{Node: c.node, Tenant: string(tenant)})
		c.mu.Lock()
		if o.err != nil && c.open[tenant] == o {
			delete(c.open, tenant) // the next call tries again
		}
		close(o.ready)
	}
	c.mu.Unlock()
	select {
	case <-o.ready:
		return o.client, o.err
	case <-ctx.Done():
		return nil, session.Ended(ctx)
	}
}

// CloseTenant closes the client of a tenant that is being removed.
func (c *Clients) CloseTenant(tenant core.Tenant) {
	c.mu.Lock()
	o := c.open[tenant]
	delete(c.open, tenant)
	c.mu.Unlock()
	if o == nil {
		return
	}
	<-o.ready
	if o.client != nil {
		_ = o.client.Close() // the session ends also after an error
	}
}

// Close closes all clients, which releases their objects and instances.
func (c *Clients) Close(context.Context) error {
	c.mu.Lock()
	c.closed = true
	open := c.open
	c.open = nil
	c.mu.Unlock()
	var wg sync.WaitGroup
	errs := make([]error, len(open))
	for i, o := range slices.Collect(maps.Values(open)) {
		wg.Go(func() {
			<-o.ready
			if o.client != nil {
				errs[i] = o.client.Close()
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}
