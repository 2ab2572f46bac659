package streams

import (
	"slices"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/stream"
)

// While a stream moves, the requests of local producers and consumers are buffered, and then replayed to the stream's owner. Programs only
// see a slower response.

// pausedEnd replaces a remoteEnd during a move. Flow control bounds its buffer.
type pausedEnd struct {
	end      *remoteEnd
	buffered []func(to endpoint)
}

func (e *pausedEnd) buffer(f func(to endpoint)) { e.buffered = append(e.buffered, f) }

func (e *pausedEnd) send(position uint64, block []byte, place yr.Place) error {
	c := e.end.c
	switch {
	case block != nil:
		block = slices.Clone(block)
	case place.Length > maxRemoteElement:
		return e.end.send(position, nil, place) // rejects the element as too large
	default: // copy the element, because the session may end during the move
		if err := c.n.host.Publish(c.id, place); err != nil {
			return err
		}
		defer c.n.host.Free(place)
		element, err := c.n.host.Read(place)
		if err != nil {
			return err
		}
		block = wire.AppendBlock(nil, element)
	}
	e.buffer(func(to endpoint) {
		if err := to.send(position, block, yr.Place{}); err != nil {
			c.Lost(e.end.number, err)
		}
	})
	return nil
}

// bufferRequest buffers a request that has a response. It fails instead if its timeout has passed and the home is unreachable.
func (e *pausedEnd) bufferRequest(timeoutMillis uint32, fail func(error), replay func(to endpoint)) {
	var stop, check func()
	check = func() {
		if !e.end.homeUnreachable() {
			stop = e.end.c.n.schedule(responseGrace, check)
			return
		}
		replay = func(endpoint) {}
		fail(e.end.errSilent())
	}
	_, stop = e.end.startTimer(timeoutMillis, check)
	e.buffer(func(to endpoint) {
		stop()
		replay(to)
	})
}

func (e *pausedEnd) ack(id uint64) { e.buffer(func(to endpoint) { to.ack(id) }) }

func (e *pausedEnd) wait(corr uint64, q wire.Wait) {
	e.bufferRequest(q.Timeout, func(err error) { e.end.c.Done(corr, 0, err) }, func(to endpoint) { to.wait(corr, q) })
}

func (e *pausedEnd) receive(corr uint64, q wire.Receive) {
	e.bufferRequest(q.Timeout, func(err error) { e.end.c.Done(corr, 0, err) }, func(to endpoint) { to.receive(corr, q) })
}

func (e *pausedEnd) close(left bool, done func(uint64, error)) {
	e.bufferRequest(0, func(err error) {
		done(0, err)
		e.buffer(func(to endpoint) { to.close(left, ignoreClose) })
	}, func(to endpoint) { to.close(left, done) })
}

// localizedEnd is an endpoint whose stream has moved to the endpoint's own node. It may still hold elements that were copied here before
// the move.
type localizedEnd struct {
	endpoint
	before *remoteEnd
}

// receive first delivers the elements that the previous home has sent after a request's timeout.
func (e localizedEnd) receive(corr uint64, q wire.Receive) {
	if e.before.fetching || e.before.inbox.count > 0 {
		q.Least = min(q.Least, 1)
		e.before.receive(corr, q)
		return
	}
	e.endpoint.receive(corr, q)
}

func (e localizedEnd) ack(id uint64) {
	e.before.release(id)
	e.endpoint.ack(id)
}

func (e localizedEnd) close(left bool, done func(uint64, error)) {
	e.before.closed = true
	e.before.release(^uint64(0))
	e.endpoint.close(left, done)
}

// pause starts buffering the requests of the given endpoints.
func (p *Peer) pause(numbers []uint32) {
	for _, far := range numbers {
		if e := p.remote[far]; e != nil && e.paused == nil {
			e.paused = &pausedEnd{end: e}
			e.c.endpoints[e.number] = e.paused
		}
	}
}

// interrupted reports whether a request failed because of a move, and must be repeated.
func (e *remoteEnd) interrupted(err error) bool {
	return e.paused != nil && yr.CodeOf(err) == yr.StreamNotFound
}

// resume reconnects paused endpoints to the node whose tag is home, or to their previous node if home is empty.
func (p *Peer) resume(k stream.Key, numbers []uint32, home string) error {
	n := p.client.n
	var tag yr.Tag
	if home != "" {
		var err error
		if tag, err = yr.ParseTag(home); err != nil {
			return yr.Wrap("move stream "+k.Name, yr.FrameMalformed, err)
		}
		delete(n.homes, k)
	}
	for _, far := range numbers {
		switch e := p.remote[far]; {
		case e == nil || e.paused == nil:
		case home == "":
			e.resume(e)
		case tag == n.opt.Tag:
			if here := e.c.attach(k, far, e.number); here == nil {
				e.lose(errDetached(k))
			} else {
				delete(p.remote, far)
				if e.asked != nil { // it waits for memory, and must not ask the previous home for more afterwards
					e.asked.Least = min(e.asked.Least, 1)
				}
				e.resume(localizedEnd{here, e})
			}
		default:
			delete(p.remote, far)
			n.host.Reach(tag, func(to *Peer, err error) { e.follow(k, to, err) })
		}
	}
	return nil
}

// follow reconnects an endpoint to its stream's new owner.
func (e *remoteEnd) follow(k stream.Key, to *Peer, err error) {
	if err != nil {
		e.lose(yr.Wrap("stream "+k.Name, yr.StreamWorkerLost, err))
		return
	}
	far := to.nextEnd()
	to.sendMove(k, &wirepb.StreamMove{Step: wirepb.StreamMove_ATTACH, Endpoints: []uint32{e.far, far}}, nil)
	e.p, e.far = to, far
	to.remote[e.far] = e
	e.resume(e)
}

// resume replaces the paused endpoint with to, and replays the buffered requests.
func (e *remoteEnd) resume(to endpoint) {
	paused := e.paused
	if paused == nil {
		return
	}
	e.paused = nil
	if e.c.endpoints[e.number] == endpoint(paused) { // otherwise the endpoint was closed during the move
		e.c.endpoints[e.number] = to
	}
	for _, replay := range paused.buffered {
		replay(to)
	}
}

// attach connects one of the peer's endpoints to a stream that has moved here.
func (p *Peer) attach(k stream.Key, numbers []uint32) error {
	if len(numbers) != 2 {
		return yr.E("move stream "+k.Name, yr.FrameMalformed, "an endpoint attaches with two numbers, not %d", len(numbers))
	}
	if e := p.client.attach(k, numbers[0], numbers[1]); e != nil {
		p.client.endpoints[numbers[1]] = e
	} else {
		p.client.Lost(numbers[1], errDetached(k))
	}
	return nil
}

// attach finds the client's endpoint of a stream that has moved here; nil if there is none.
func (c *Client) attach(k stream.Key, was, number uint32) endpoint {
	switch producer, consumer := c.n.Attach(k, c, was, number); {
	case producer != nil:
		return producerEnd{closedEnd{c}, producer, k}
	case consumer != nil:
		return consumerEnd{closedEnd{c}, consumer, k}
	}
	return nil
}

func errDetached(k stream.Key) error {
	return yr.E("stream "+k.Name, yr.StreamWorkerLost, "it has moved to a node that does not know this producer or consumer; open it again")
}
