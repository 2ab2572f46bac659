package streams

import (
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/stream"
)

// Producers and consumers of streams that live on this node.

// openHere opens an endpoint at this node's broker.
func (c *Client) openHere(corr uint64, key stream.Key, e *wire.Endpoint) {
	n := c.n
	fail := func(err error) {
		if !n.Has(key) {
			n.leave(key)
		}
		c.Done(corr, 0, err)
	}
	if e.Replicated && !e.Resumed && !n.IsConfigured(key) {
		n.createReplicated(key, e, func(err error) {
			if err != nil {
				fail(err)
			} else if !c.closed {
				c.openHere(corr, key, e)
			}
		})
		return
	}
	switch position, err := c.addEndpoint(key, e); {
	case isReplicated(err) && c.peer == nil:
		c.openReplicated(corr, key, e)
	case yr.CodeOf(err) == yr.Internal && n.logs[key] != nil && n.Has(key):
		// The subscription seems taken, but this node may have lost the stream during an outage.
		n.logs[key].verifyHome(func(isHome bool, _ error) {
			switch {
			case c.closed:
			case isHome:
				c.Done(corr, 0, err)
			case c.peer == nil:
				c.openReplicated(corr, key, e)
			default:
				c.Done(corr, 0, errMoved(key))
			}
		})
	case err != nil:
		fail(err)
	default:
		if e.Durable && !e.Consumer {
			n.stay(key)
		}
		if l := n.logs[key]; l != nil {
			l.pollHead()
		}
		n.AfterCommit(key, func(err error) { c.Done(corr, position, err) })
	}
}

func (c *Client) addEndpoint(key stream.Key, e *wire.Endpoint) (position uint64, err error) {
	if c.n.mustReplicate(key, e) {
		return 0, stream.ErrReplicated
	}
	if !e.Consumer {
		producer, err := c.n.Produce(key, c, e)
		if err == nil {
			c.endpoints[e.Number] = producerEnd{closedEnd{c}, producer, key}
		}
		return 0, err
	}
	if err := c.n.freeSubscription(key, e); err != nil {
		return 0, err
	}
	consumer, position, err := c.n.Consume(key, c, e)
	if err == nil {
		c.endpoints[e.Number] = consumerEnd{closedEnd{c}, consumer, key}
	}
	return position, err
}

var errEndpointClosed error = yr.E("stream", yr.StreamClosed, "the producer or consumer is closed; make a new one")

// closedEnd is an endpoint that is not there, or cannot do what is asked of it.
type closedEnd struct{ c *Client }

func (e closedEnd) refuse(corr uint64)                     { e.c.Done(corr, 0, errEndpointClosed) }
func (e closedEnd) send(uint64, []byte, yr.Place) error    { return nil } // its process was told
func (e closedEnd) wait(corr uint64, _ wire.Wait)          { e.refuse(corr) }
func (e closedEnd) receive(corr uint64, _ wire.Receive)    { e.refuse(corr) }
func (e closedEnd) ack(uint64)                             {}
func (e closedEnd) close(_ bool, done func(uint64, error)) { done(0, nil) }

type producerEnd struct {
	closedEnd
	*stream.Producer
	key stream.Key
}

func (e producerEnd) send(position uint64, block []byte, place yr.Place) error {
	if block != nil {
		return e.Send(position, block)
	}
	host := e.c.n.host
	if err := host.Publish(e.c.id, place); err != nil {
		return err
	}
	if !e.Durable() {
		return e.SendPlaced(position, place)
	}
	element, err := host.Read(place)
	host.Free(place)
	if err != nil {
		return err
	}
	return e.Send(position, wire.AppendBlock(nil, element))
}

func (e producerEnd) wait(corr uint64, q wire.Wait) {
	e.MemoryTimeout = homeTimeout
	if e.c.peer != nil { // after responseGrace, that node takes this one for silent
		e.MemoryTimeout = responseGrace * 3 / 4
	}
	e.Wait(corr, q)
	e.c.n.wake()
}

func (e producerEnd) close(left bool, done func(uint64, error)) {
	if left {
		e.Leave()
	} else {
		e.Close()
	}
	e.c.n.whenStored(e.key, func(err error) { done(0, err) })
}

type consumerEnd struct {
	closedEnd
	*stream.Consumer
	key stream.Key
}

func (e consumerEnd) ack(id uint64) {
	e.Ack(id)
	e.c.n.wake()
}

func (e consumerEnd) receive(corr uint64, q wire.Receive) {
	e.Receive(corr, q)
	e.c.n.wake()
}

func (e consumerEnd) close(left bool, done func(uint64, error)) {
	var discarded uint64
	if left {
		e.Leave()
	} else {
		discarded = e.Close()
	}
	if discarded > 0 {
		e.c.n.opt.Log.Warn().Str("stream", e.key.Name).Str("subscription", e.Name()).Uint64("elements", discarded).
			Msg("closing a consumer has discarded unacknowledged durable elements; a persistent subscription keeps them")
	}
	e.c.n.whenStored(e.key, func(err error) { done(discarded, err) })
}
