package streams

import (
	"slices"
	"time"

	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/stream"
)

// Producers and consumers of this node whose stream lives on another one. Their frames go
// there over the link, under a number of the link's; elements that come back lie in this
// node's shared memory until their consumer is done with them.

// memoryRetry is how often room for elements that have come is looked for.
const memoryRetry = 10 * time.Millisecond

// remoteEnd is an endpoint of a session whose stream lives at p.
type remoteEnd struct {
	closedEnd
	p       *Peer
	number  uint32 // of the session
	far     uint32 // of the link
	lost    error
	closed  bool
	paused  *pausedEnd // stands in its place while the stream moves
	copies  []elementCopy
	opening bool // the node has not answered yet
}

// elementCopy is where elements lie until the consumer acknowledges the last of them.
type elementCopy struct {
	last  uint64
	place yr.Place
}

// openThere opens an endpoint at the node of its stream.
func (c *Client) openThere(corr uint64, key stream.Key, e *wire.Endpoint, p *Peer, tries int) {
	n := c.n
	p.ends++
	end := &remoteEnd{closedEnd: closedEnd{c}, p: p, number: e.Number, far: p.ends, opening: true}
	p.remote[end.far] = end
	there := *e
	there.Number, there.Tail = end.far, wire.AppendTail(nil, &wire.Tail{Tenant: string(key.Tenant)})
	number := p.link.Expect(func(_ wire.Header, body []byte, err error) {
		end.opening = false
		position, nodeLost := uint64(0), err != nil
		if err == nil {
			position, err = wire.DecodeStreamDone(body)
		}
		if err != nil {
			delete(p.remote, end.far)
			delete(n.homes, key)
			if (nodeLost || yr.CodeOf(err) == yr.StreamNotFound) && tries > 1 { // it may have moved or been deleted: ask the registry again
				c.openAtHome(corr, key, e, tries-1)
				return
			}
		} else if c.closed {
			end.close(true, nil)
			return
		} else {
			c.endpoints[e.Number] = end
		}
		c.Done(corr, position, err)
	})
	n.send(p.link, wire.AppendStreamOpen(n.frame[:0], number, &there))
}

func (e *remoteEnd) wait(corr uint64, q wire.Wait) {
	if e.lost != nil {
		e.c.Done(corr, 0, e.lost)
		return
	}
	q.Number = e.far
	number := e.p.link.Expect(func(_ wire.Header, body []byte, err error) {
		number := uint64(0)
		if err == nil {
			number, err = wire.DecodeStreamDone(body)
		}
		if e.interrupted(err) {
			e.paused.wait(corr, q)
			return
		}
		e.c.Done(corr, number, err)
	})
	n := e.c.n
	n.send(e.p.link, wire.AppendStreamWait(n.frame[:0], number, q))
}

func (e *remoteEnd) send(position uint64, block []byte, place yr.Place) error {
	n := e.c.n
	if block == nil {
		if err := n.host.Publish(e.c.id, place); err != nil {
			return err
		}
		defer n.host.Free(place)
		if place.Length > maxRemoteElement && e.lost == nil {
			e.lose(yr.E("send", yr.ParamInvalid, "an element of %d bytes is over the limit of %d for a stream that lives on another node, %s", place.Length, maxRemoteElement, e.p.node))
		}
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
	last := e.p.sendParts(whole)
	n.send(e.p.link, wire.AppendStreamSend(n.frame[:0], e.far, position, last))
	return nil
}

func (e *remoteEnd) receive(corr uint64, q wire.Receive) {
	if e.lost != nil {
		e.c.Done(corr, 0, e.lost)
		return
	}
	q.Number = e.far
	number := e.p.link.Expect(func(h wire.Header, body []byte, err error) {
		number := uint64(0)
		if err == nil && h.Type == wire.StreamDone {
			number, err = wire.DecodeStreamDone(body)
		}
		var first, last uint64
		var blocks []byte
		if err == nil {
			first, last, blocks, err = wire.DecodeStreamBlocks(e.p.joined(h, body))
		}
		switch {
		case e.interrupted(err):
			e.paused.receive(corr, q)
		case err != nil:
			e.c.Done(corr, number, err)
		default:
			e.deliver(corr, first, last, blocks, false)
		}
	})
	n := e.c.n
	n.send(e.p.link, wire.AppendStreamReceive(n.frame[:0], number, q))
}

// deliver puts elements into this node's memory and tells the consumer where. When there
// is no room it tries again until there is.
func (e *remoteEnd) deliver(corr, first, last uint64, blocks []byte, owned bool) {
	n := e.c.n
	answer := wire.Elements{First: first, Last: last}
	if len(blocks) > 0 {
		if e.closed || e.c.closed {
			e.refuse(corr)
			return
		}
		p, err := n.host.Page(uint64(len(blocks)))
		if err != nil {
			if !owned {
				blocks = slices.Clone(blocks)
			}
			n.After(memoryRetry, func() { e.deliver(corr, first, last, blocks, true) })
			n.wake()
			return
		}
		copy(p.Bytes, blocks)
		count := uint32(0)
		for rest := blocks; len(rest) > 0; {
			var b wire.Block
			if b, rest, err = wire.NextBlock(rest); err != nil {
				n.host.Free(p.Place)
				e.c.Done(corr, 0, err)
				return
			}
			count += uint32(b.Len()) //nolint:gosec // it came as a u32
		}
		answer.Ranges = []wire.Range{{Place: p.Place, Count: count}}
		e.copies = append(e.copies, elementCopy{first + uint64(count) - 1, p.Place})
	}
	n.send(e.c.conn, wire.AppendStreamElements(n.frame[:0], corr, &answer))
}

func (e *remoteEnd) ack(id uint64) {
	e.release(id)
	if e.lost == nil {
		n := e.c.n
		n.send(e.p.link, wire.AppendStreamNumbers(n.frame[:0], wire.StreamAck, 0, e.far, id))
	}
}

// release gives back memory up to an element.
func (e *remoteEnd) release(id uint64) {
	n := 0
	for n < len(e.copies) && e.copies[n].last <= id {
		e.c.n.host.Free(e.copies[n].place)
		n++
	}
	e.copies = e.copies[n:]
}

func (e *remoteEnd) close(left bool, done func(error)) {
	e.closed = true
	e.release(^uint64(0))
	delete(e.p.remote, e.far)
	if e.lost != nil {
		e.closedEnd.close(left, done)
		return
	}
	number := e.p.link.Expect(func(wire.Header, []byte, error) { e.closedEnd.close(left, done) }) // a lost node has closed it too
	n := e.c.n
	n.send(e.p.link, wire.AppendStreamClose(n.frame[:0], number, e.far, left))
}

// lose tells the session that its endpoint is of no more use. What it was given stays
// until it closes it.
func (e *remoteEnd) lose(err error) {
	e.lost = err
	delete(e.p.remote, e.far)
	e.c.Lost(e.number, err)
	e.resume(e)
}
