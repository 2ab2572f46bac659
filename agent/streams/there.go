package streams

import (
	"time"

	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/stream"
)

// Producers and consumers of this node whose stream lives on another one, or is replicated. Their frames go
// to the home over a link, under a number of the link's; elements that come back lie in this
// node's shared memory until their consumer is done with them.

// remoteEnd is an endpoint of a session whose stream lives at p.
type remoteEnd struct {
	closedEnd
	key      stream.Key
	open     wire.Endpoint // the request that opens it at a home
	p        *Peer         // nil while the home of a replicated stream is looked for
	number   uint32        // of the session
	far      uint32        // of the link
	lost     error
	closed   bool
	opening  bool       // no home has accepted it yet
	paused   *pausedEnd // stands in its place while the stream moves
	failover *failover  // nil unless the stream is replicated

	connection  int       // counts the homes that it has left by failover
	silentSince time.Time // when the first receive expired since the home's last response
	waits       []*pendingWait
	asked       *pendingReceive
	fetching    bool // the response to a STREAM_RECEIVE has not reached the inbox yet
	needsMemory bool // that response waits for shared memory
	inbox       inbox

	acked, fetched uint64 // the IDs of the last element that was acknowledged, and of the last that was copied here
	copies         []elementCopy
	copiedBytes    uint64
}

// elementCopy is where elements lie until the consumer acknowledges the last of them.
type elementCopy struct {
	last  uint64
	place yr.Place
}

func (c *Client) newRemoteEnd(key stream.Key, open *wire.Endpoint) *remoteEnd {
	e := &remoteEnd{closedEnd: closedEnd{c}, key: key, open: *open, number: open.Number, opening: true}
	e.open.Tail = wire.AppendTail(nil, &wire.Tail{Tenant: string(key.Tenant)})
	return e
}

// bind gives the endpoint a number on the link to p.
func (e *remoteEnd) bind(p *Peer) {
	e.p, e.far = p, p.nextEnd()
	p.remote[e.far] = e
}

// nextEnd returns a number that no endpoint has on the link. The numbers wrap around.
func (p *Peer) nextEnd() uint32 {
	for {
		if p.ends++; p.ends != 0 && p.remote[p.ends] == nil {
			return p.ends
		}
	}
}

func (e *remoteEnd) sendOpen(corr uint64) {
	n := e.c.n
	e.open.Number = e.far
	n.send(e.p.link, wire.AppendStreamOpen(n.frame[:0], corr, &e.open))
}

// openThere opens an endpoint at the node of its stream.
func (c *Client) openThere(corr uint64, key stream.Key, e *wire.Endpoint, p *Peer, tries int) {
	end := c.newRemoteEnd(key, e)
	end.bind(p)
	end.sendOpen(p.expectDone(key, func(position uint64, err error) {
		end.opening, end.fetched, end.inbox.Last = false, position, position
		if err != nil {
			delete(p.remote, end.far)
			delete(c.n.homes, key)
		}
		switch {
		case isReplicated(err):
			c.openReplicated(corr, key, e)
		case p.worthLookingUp(err) && tries > 1:
			c.openAtHome(corr, key, e, tries-1)
		case err != nil:
			c.Done(corr, 0, err)
		case c.closed:
			end.close(true, ignoreClose)
		default:
			c.endpoints[e.Number] = end
			c.Done(corr, position, nil)
		}
	}, func() { p.abandon(end.far) }))
}

func (e *remoteEnd) send(position uint64, block []byte, place yr.Place) error {
	n := e.c.n
	if block == nil {
		if err := n.host.Publish(e.c.id, place); err != nil {
			return err
		}
		defer n.host.Free(place)
		e.checkSize(place.Length)
	}
	if e.lost != nil {
		return nil
	}
	if block == nil {
		element, err := n.host.Read(place)
		if err != nil {
			return err
		}
		block = wire.AppendBlock(nil, element)
	}
	whole, rest, err := wire.NextBlock(block)
	if err != nil || len(rest) > 0 {
		return yr.E("send", yr.FrameMalformed, "a block of elements is broken (%v)", err)
	}
	if e.failover != nil {
		if err := e.failover.keep(position, whole); err != nil {
			return err
		}
	}
	if !e.opening {
		e.sendBlock(position, whole)
	}
	return nil
}

// checkSize ends a producer whose element is too large.
func (e *remoteEnd) checkSize(size uint64) {
	const tooLarge = "an element of %d bytes is over the limit of %d for "
	switch {
	case e.lost != nil:
	case e.failover != nil && size > stream.MaxReplicatedElement:
		e.lose(yr.E("send", yr.ParamInvalid, tooLarge+"a replicated stream; split it", size, stream.MaxReplicatedElement))
	case size > maxRemoteElement:
		e.lose(yr.E("send", yr.ParamInvalid, tooLarge+"a stream that lives on another node, %s", size, maxRemoteElement, e.p.node))
	}
}

func (e *remoteEnd) sendBlock(position uint64, block wire.Block) {
	n, last := e.c.n, e.p.sendParts(block)
	n.send(e.p.link, wire.AppendStreamSend(n.frame[:0], e.far, position, last))
}

func (e *remoteEnd) granted(g wire.Grant) {
	if f := e.failover; f != nil {
		f.granted(g)
		g.Limit = f.limit
	}
	g.Number = e.number
	e.c.Grant(g)
}

func (e *remoteEnd) ack(id uint64) {
	e.acked = max(e.acked, id)
	e.release(id)
	if e.lost == nil && !e.opening {
		n := e.c.n
		n.send(e.p.link, wire.AppendStreamNumbers(n.frame[:0], wire.StreamAck, 0, e.far, id))
	}
}

// release gives back memory up to an element.
func (e *remoteEnd) release(id uint64) {
	n := 0
	for n < len(e.copies) && e.copies[n].last <= id {
		e.c.n.host.Free(e.copies[n].place)
		e.copiedBytes -= e.copies[n].place.Length
		n++
	}
	e.copies = e.copies[n:]
}

func (e *remoteEnd) close(left bool, done func(uint64, error)) {
	e.closed = true
	e.release(^uint64(0))
	e.failRequests(errEndpointClosed)
	switch {
	case e.lost != nil && e.failover != nil && !e.open.Consumer: // a successful close would say that all is stored
		done(0, e.lost)
	case e.lost != nil:
		done(0, nil)
	case e.failover != nil:
		e.closeReplicated(left, done)
	default:
		n := e.c.n
		delete(e.p.remote, e.far)
		corr := e.p.expectDone(e.key, func(discarded uint64, err error) {
			if e.p.lost { // that has closed the endpoint too
				err = nil
			}
			done(discarded, err)
		}, nil)
		n.send(e.p.link, wire.AppendStreamClose(n.frame[:0], corr, e.far, left))
	}
}

// failsOver starts a failover if the home's error calls for one.
func (e *remoteEnd) failsOver(err error) bool {
	switch {
	case e.failover == nil && isReplicated(err) && !e.closed: // the consumer came before the first producer
		e.enableFailover()
	case e.failover == nil || !homeChanged(err):
		return false
	}
	e.reconnect(err)
	return true
}

// lose tells the session that its endpoint is of no more use, unless it can fail over. What it was given stays
// until it closes it.
func (e *remoteEnd) lose(err error) {
	switch {
	case e.failsOver(err):
	case e.failover != nil:
		e.giveUp(err)
	default:
		e.lost = err
		delete(e.p.remote, e.far)
		e.c.Lost(e.number, err)
		e.resume(e)
	}
}
