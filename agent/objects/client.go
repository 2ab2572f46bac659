package objects

import (
	"errors"
	"slices"

	"yr/agent/loop"
	"yr/agent/peers"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store"
)

// recentWaiters bounds the search for a client among an object's waiters. A program that polls repeats its request.
const recentWaiters = 64

var errClientClosed = errors.New("the session has ended")

// ClientOptions describe a process.
type ClientOptions struct {
	ID        yr.ID
	Job       yr.Job
	Tenant    yr.Tenant
	Evicts    bool // it answers EVICT, and knows that a value may be outside this node's memory
	Remote    bool // it runs on another machine, and maps no shared memory
	Contained bool // it runs in a container
	Bound     bool // it may be sent only its tenant's objects, whatever references it has taken
	Resuming  bool // it has not yet announced all that it held before the daemon's restart
}

// Client is a process or a peer that holds references to objects of this node.
type Client struct {
	*loop.Output
	ClientOptions
	Peer *peers.Peer // nil for a process

	table    *Table
	holder   *store.Holder[Waiter]
	handover handover
	// answersEvict says that the process has sent EVICTED. Without Evicts, it still needs its results in this node's memory.
	answersEvict bool

	ended           bool
	lease           *leaseRequest // that waits for memory, or nil
	freedSinceLease bool          // it was sent FREED after the last response to a LEASE

	// freedWhileResuming are places that the client must not reuse yet, because it may repeat a write from them.
	freedWhileResuming []yr.Place
	// arguments has the held arguments of the calls that a worker has run since before the daemon's restart.
	arguments map[yr.ID][]*Object
}

// NewClient adds a process.
func (t *Table) NewClient(out *loop.Output, opt ClientOptions) *Client {
	c := &Client{Output: out, ClientOptions: opt, table: t, holder: t.names.Join(opt.ID, opt.Job)}
	c.holder.Tenant = opt.Tenant
	t.clients[opt.ID.Prefix()] = c
	return c
}

// PeerClient returns the client for a peer.
func (t *Table) PeerClient(p *peers.Peer) *Client { return t.peerClients.Of(p) }

func (t *Table) newPeerClient(p *peers.Peer) *Client {
	id := t.loop.Tag.NewID()
	return &Client{Output: p.Output, ClientOptions: ClientOptions{ID: id}, Peer: p, table: t, holder: t.names.Join(id, "")}
}

// End releases the references and slabs of a client whose connection is closed.
func (c *Client) End() {
	t := c.table
	if c.Peer != nil {
		c.holder.End()
		return
	}
	delete(t.clients, c.ID.Prefix())
	c.ended = true // its waiting LEASE ends with its next attempt
	for call := range c.arguments {
		c.ReleaseArguments(call)
	}
	t.spill.SessionEnded(c.ID)
	c.holder.End()
	t.opt.Store.EndHolder(c.ID)
	t.MemoryFreed()
}

// Resumed is called when the client has announced and repeated everything from before the daemon's restart.
func (c *Client) Resumed() {
	for _, p := range c.freedWhileResuming {
		c.SendFreed(p)
	}
	c.Resuming, c.freedWhileResuming = false, nil
}

// Claim makes the client the owner of an object that a call will produce.
func (c *Client) Claim(id yr.ID) (*Object, error) { return c.holder.Claim(id) }

// Retain adds a reference to an object that the node has.
func (c *Client) Retain(id yr.ID) error {
	if c.Closed() {
		return errClientClosed
	}
	return c.holder.Retain(id, 1)
}

// retain adds a reference to an object whose value the client could not report after a crash of the daemon.
func (c *Client) retain(id yr.ID) error {
	err := c.holder.Retain(id, 1)
	if err == nil {
		c.table.saveValue(c.table.Get(id))
	}
	return err
}

// Release drops a reference.
func (c *Client) Release(id yr.ID) error { return c.holder.Release(id, 1) }

// HandleReference takes one ID of a RETAIN or RELEASE frame. An unknown object is no error, because the end of its job
// may have freed it. A restarted peer may also release what it does not have.
//
// hot: once per reference that is taken or dropped.
func (c *Client) HandleReference(t wire.Type, id yr.ID) (err error) {
	if t == wire.Release {
		if c.Peer != nil {
			c.table.keepAfterOutage(id)
		}
		err = c.Release(id)
	} else {
		c.table.BorrowIfRemote(id)
		err = c.retain(id)
	}
	if err != nil && c.Peer == nil && yr.CodeOf(err) != yr.ObjectNotFound {
		return err
	}
	return nil
}

// HandlePut stores an object that the client has made.
//
// hot: once per put.
func (c *Client) HandlePut(id yr.ID, v *wire.Value) error {
	switch {
	case id.Prefix() != c.ID.Prefix():
		return yr.E("put", yr.ParamInvalid, "object %s was not made by this session (%s)", id, c.ID.Prefix())
	case v.Kind == wire.Failed:
		return yr.E("put "+id.String(), yr.ParamInvalid, "an object cannot be put as an error")
	case v.Kind == wire.Inline && len(v.Data) > wire.MaxInlinePut:
		return yr.E("put "+id.String(), yr.ParamInvalid, "%d bytes are over the limit of %d for an object inside its message; write it to a slab", len(v.Data), wire.MaxInlinePut)
	}
	o, err := c.holder.Bind(id)
	if err != nil {
		return err
	}
	c.table.puts++
	return c.table.Set(c, o, v)
}

// RefuseGet responds with an error instead of an object.
func (c *Client) RefuseGet(id yr.ID, why error) { c.sendObject(id, ErrorValue(why)) }

// HandleGet sends an object when it has its value.
func (c *Client) HandleGet(id yr.ID) {
	switch o := c.table.Get(id); {
	case c.Full():
		c.WhenWritable(func() { c.HandleGet(id) })
	case o == nil:
		c.sendObject(id, ErrorValue(yr.E("get "+id.String(), yr.ObjectNotFound,
			"no such object: it was released, its job has ended, or it was lost with the process that held it; keep a reference as long as it is needed")))
	case o.State != store.Pending:
		c.ObjectReady(o)
	case !slices.Contains(o.Waiters[max(0, len(o.Waiters)-recentWaiters):], Waiter(c)):
		o.Waiters = append(o.Waiters, c)
	}
}

// ObjectReady implements Waiter. A process gets the value only when the bytes are in this node's memory.
func (c *Client) ObjectReady(o *Object) {
	c.table.Assign(o, c.Tenant)
	switch {
	case c.Full():
		c.HandleGet(o.ID)
	case c.Peer != nil || c.table.Fetch(o, c) == 0:
		c.sendObject(o.ID, c.table.FullValue(o, c.Peer))
	}
}

// FetchFailed implements Waiter.
func (c *Client) FetchFailed(o *Object, cause error) {
	c.sendObject(o.ID, ErrorValue(yr.Wrap("get "+o.ID.String(), yr.CodeOf(cause), cause)))
}

func (c *Client) sendObject(id yr.ID, v wire.Value) {
	c.Queue(func(dst []byte) []byte { return wire.AppendObject(dst, wire.ObjectType, 0, id, &v) })
}

// HandleEvicted takes the objects of an EVICT request that the process has unmapped.
func (c *Client) HandleEvicted(round uint64, ids wire.IDs) {
	c.answersEvict = true
	unmapped := make(map[yr.ID]bool, ids.Len())
	for i := range ids.Len() {
		unmapped[ids.At(i)] = true
	}
	c.table.spill.Answered(c.ID, round, func(id yr.ID) bool { return unmapped[id] })
}
