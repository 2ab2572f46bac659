package streams

import (
	"bytes"

	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/stream"
)

// Client is a session of this node, or another node, with the producers and consumers
// that it has opened here. The broker knows it as their stream.Peer.
type Client struct {
	n         *Node
	conn      Conn
	id        yr.ID     // whose memory it sends elements from
	tenant    yr.Tenant // whose streams it means; a node says it with every name
	peer      *Peer     // it is that node; nil: a session
	endpoints map[uint32]endpoint
	closed    bool
}

// NewClient is for a session that uses streams.
func (n *Node) NewClient(conn Conn, session yr.ID, tenant yr.Tenant) *Client {
	return &Client{n: n, conn: conn, id: session, tenant: tenant, endpoints: make(map[uint32]endpoint)}
}

// endpoint is a producer or consumer of a client, of a stream here or at another node.
type endpoint interface {
	// send takes a block, or an element that the session has placed. An error is the
	// client's mistake.
	send(position uint64, block []byte, place yr.Place) error
	wait(corr uint64, q wire.Wait)
	receive(corr uint64, q wire.Receive)
	ack(id uint64)
	// close ends it. left says that its process went without doing so. done gets the result of stream.Consumer.Close.
	close(left bool, done func(discarded uint64, err error))
}

// ignoreClose is for a close that no program waits for.
func ignoreClose(uint64, error) {}

// endpoint finds one by its number.
func (c *Client) endpoint(number uint32) endpoint {
	if e := c.endpoints[number]; e != nil {
		return e
	}
	return closedEnd{c}
}

// Frame handles what the client says. An error is its mistake and ends the session.
//
// hot: once per block of elements.
func (c *Client) Frame(h wire.Header, body []byte) error {
	switch h.Type { //nolint:exhaustive // the others are not of streams
	case wire.StreamSend:
		number, block, place, err := wire.DecodeStreamSend(h.Flags, body)
		if err != nil {
			return err
		}
		return c.endpoint(number).send(h.Corr, block, place)
	case wire.StreamReceive:
		q, err := wire.DecodeStreamReceive(body)
		if err == nil {
			c.endpoint(q.Number).receive(h.Corr, q)
		}
		return err
	case wire.StreamAck:
		var id uint64
		number, err := wire.DecodeStreamNumbers(body, &id)
		if err == nil {
			c.endpoint(number).ack(id)
		}
		return err
	case wire.StreamWait:
		q, err := wire.DecodeStreamWait(body)
		if err == nil {
			c.endpoint(q.Number).wait(h.Corr, q)
		}
		return err
	case wire.StreamOpen:
		return c.open(h.Corr, body)
	case wire.StreamClose:
		number, err := wire.DecodeStreamNumbers(body)
		if err == nil {
			e := c.endpoint(number)
			delete(c.endpoints, number)
			e.close(h.Flags&wire.StreamLeft != 0, func(discarded uint64, err error) { c.Done(h.Corr, discarded, err) })
		}
		return err
	case wire.StreamAsk:
		return c.ask(h.Corr, body)
	}
	return yr.E("stream", yr.FrameMalformed, "frame type %d is not one that a client of streams may send", h.Type)
}

// key is the stream that a client means by a name.
func (c *Client) key(name, tail []byte) (stream.Key, error) {
	if c.peer == nil {
		return stream.Key{Tenant: c.tenant, Name: string(name)}, nil
	}
	var t wire.Tail
	err := wire.DecodeTail(tail, &t)
	return stream.Key{Tenant: yr.Tenant(t.Tenant), Name: string(name)}, err
}

func (c *Client) open(corr uint64, body []byte) error {
	e, err := wire.DecodeStreamOpen(bytes.Clone(body)) // it may take a while to find the stream's node
	if err != nil {
		return err
	}
	if c.endpoints[e.Number] != nil {
		return yr.E("open a stream", yr.ParamInvalid, "the number %d is taken; an endpoint has one of its own", e.Number)
	}
	key, err := c.key(e.Stream, e.Tail)
	if err != nil {
		return err
	}
	if c.peer == nil {
		e.ID, e.Resumed = 0, false // only nodes resume endpoints
		err = c.n.checkSupported(key, &e)
	}
	switch {
	case err != nil:
		c.Done(corr, 0, err)
	case e.Replicated && c.peer == nil:
		c.openReplicated(corr, key, &e)
	default:
		c.openAtHome(corr, key, &e, maxClaims)
	}
	return nil
}

// openAtHome opens an endpoint wherever its stream lives.
func (c *Client) openAtHome(corr uint64, key stream.Key, e *wire.Endpoint, tries int) {
	c.n.home(key, !e.Resumed, e.Durable && !e.Consumer && !e.Replicated, func(p *Peer, err error) {
		switch {
		case c.closed:
		case err != nil:
			c.Done(corr, 0, err)
		case p == nil:
			c.openHere(corr, key, e)
		case c.peer != nil:
			c.Done(corr, 0, errMoved(key))
		default:
			c.openThere(corr, key, e, p, tries)
		}
	})
}

func errMoved(k stream.Key) error {
	return yr.E("stream "+k.Name, yr.StreamNotFound, "it does not live on this node")
}

// Close closes what a client that is gone had open.
func (c *Client) Close() {
	c.closed = true
	c.leave()
}

func (c *Client) leave() {
	for number, e := range c.endpoints {
		delete(c.endpoints, number)
		e.close(true, ignoreClose)
	}
}

// Node is where the client's programs are.
func (c *Client) Node() yr.Node {
	if c.peer != nil {
		return c.peer.node
	}
	return c.n.opt.Node
}

// Budget is about how many bytes one answer may bring: elements here stay where they are.
func (c *Client) Budget() uint64 {
	if c.peer != nil {
		return linkBudget
	}
	return 1 << 62
}

// Grant tells a producer how far it was taken and how far it may go.
func (c *Client) Grant(g wire.Grant) {
	c.n.send(c.conn, wire.AppendStreamGrant(c.n.frame[:0], g))
}

// Elements answers a consumer.
//
// hot: once per answer, with some thousands of elements.
func (c *Client) Elements(_ uint32, corr uint64, d *stream.Delivery) {
	if c.peer != nil {
		c.peer.sendBlocks(corr, d)
		return
	}
	n := c.n
	e := wire.Elements{First: d.First, Last: d.Last, Ranges: n.ranges[:0]}
	for i := range d.Runs {
		e.Ranges = append(e.Ranges, d.Runs[i].Range)
	}
	n.ranges = e.Ranges
	n.send(c.conn, wire.AppendStreamElements(n.frame[:0], corr, &e))
}

// Done says how a question ended.
func (c *Client) Done(corr, number uint64, err error) {
	c.n.send(c.conn, wire.AppendStreamDone(c.n.frame[:0], corr, number, err))
}

// Lost tells the client that an endpoint is of no more use.
func (c *Client) Lost(number uint32, err error) {
	c.n.send(c.conn, wire.AppendStreamLost(c.n.frame[:0], number, err))
}
