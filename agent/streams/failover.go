package streams

// The endpoints of replicated streams outlive their stream's home. The program's node keeps the blocks that are not
// committed yet and the consumer's position, and opens the endpoint again at the next home. SDKs only see a delay.

import (
	"math/rand/v2"
	"slices"
	"time"

	"yr/pkg/retry"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/stream"
)

// failover is the part of a remoteEnd that only the endpoint of a replicated stream has.
type failover struct {
	backoff retry.Backoff
	cause   error       // why the endpoint last lost or failed to find its home
	opened  func(error) // answers the program's STREAM_OPEN; nil afterwards

	uncommitted     []sentBlock // oldest first; bounded by the producer's credit
	position, limit uint64      // how far the producer has sent, and how far it may

	closed func(discarded uint64, err error) // set while a STREAM_CLOSE is due or unanswered
	left   bool                              // the flag of that frame
}

// sentBlock is a block with the producer's position before it.
type sentBlock struct {
	position uint64
	block    wire.Block
}

// openReplicated opens an endpoint of a replicated stream for a session.
func (c *Client) openReplicated(corr uint64, key stream.Key, open *wire.Endpoint) {
	e := c.newRemoteEnd(key, open)
	e.open.Replicated = open.Replicated || !open.Consumer // see mustReplicate
	e.enableFailover()
	stop := c.n.schedule(homeTimeout, func() { e.giveUp(e.errSilent()) })
	e.failover.opened = func(err error) {
		stop()
		e.failover.opened = nil
		if err == nil && c.closed {
			e.close(true, ignoreClose)
			return
		}
		if err == nil {
			c.endpoints[e.number] = e
		}
		c.Done(corr, e.fetched, err)
	}
	e.connect()
}

// reopenReplicated replaces a local consumer whose stream has just become replicated.
func (c *Client) reopenReplicated(key stream.Key, h stream.Handover) {
	e := c.newRemoteEnd(key, &h.Endpoint)
	e.enableFailover()
	c.endpoints[e.number] = e
	if h.Receive != nil {
		e.receive(h.Corr, *h.Receive)
	}
	e.connect()
}

func (e *remoteEnd) enableFailover() {
	e.open.ID = rand.Uint64() | 1 //nolint:gosec // it only has to differ from the stream's other endpoints
	e.failover = &failover{backoff: retry.Backoff{Min: 5 * time.Millisecond, Max: 500 * time.Millisecond}}
}

// isReplicated reports whether a home has responded with stream.ErrReplicated.
func isReplicated(err error) bool { return yr.CodeOf(err) == yr.VersionMismatch }

// homeChanged reports whether a request may succeed once the stream's home is looked up again.
func homeChanged(err error) bool {
	code := yr.CodeOf(err)
	return code == yr.StreamNotFound || code == yr.Communication || code == yr.InitConnection
}

// connect finds the stream's home and opens the endpoint there.
func (e *remoteEnd) connect() {
	n := e.c.n
	if e.lost != nil || n.Closed() {
		return
	}
	mayCreate := !e.open.Resumed && !e.open.Consumer
	n.home(e.key, mayCreate, false, func(p *Peer, err error) {
		switch {
		case e.lost != nil:
		case err == nil && p == nil:
			e.openAt(n.self)
		case err == nil:
			e.openAt(p)
		case homeChanged(err) || e.open.Resumed:
			e.reconnect(err)
		default:
			e.giveUp(err)
		}
	})
}

func (e *remoteEnd) openAt(p *Peer) {
	e.bind(p)
	e.open.Position, e.open.Extent = e.acked, e.fetched
	if !e.open.Consumer {
		e.open.Extent = e.failover.limit
	}
	connection, far := e.connection, e.far
	e.sendOpen(p.link.Expect(func(_ wire.Header, body []byte, err error) {
		position, err := decodeDone(body, err)
		switch {
		case connection != e.connection:
			if err == nil {
				p.abandon(far)
			}
		case err == nil:
			e.connected(position)
		case homeChanged(err):
			e.reconnect(err)
		default:
			e.giveUp(err)
		}
	}))
}

// connected repeats what the previous home has not confirmed.
func (e *remoteEnd) connected(position uint64) {
	f := e.failover
	if !e.open.Resumed {
		e.acked, e.fetched, e.inbox.Last = position, position, position
	}
	e.opening, e.open.Resumed, e.silentSince, f.cause = false, true, time.Time{}, nil
	f.backoff.Reset()
	for _, sent := range f.uncommitted {
		e.sendBlock(sent.position, sent.block)
	}
	for _, w := range e.waits {
		e.sendWait(w)
	}
	if e.acked > position {
		e.ack(e.acked)
	}
	e.fetch()
	e.sendClose()
	if f.opened != nil {
		f.opened(nil)
	}
}

// disconnect leaves the present home. Its responses are ignored from now on.
func (e *remoteEnd) disconnect() {
	if e.p != nil && e.p.remote[e.far] == e {
		delete(e.p.remote, e.far)
		e.p.abandon(e.far)
	}
	e.connection++
	e.p, e.opening, e.fetching, e.needsMemory = nil, true, false, false
}

// reconnect looks for the stream's home again, after a short pause.
func (e *remoteEnd) reconnect(cause error) {
	e.disconnect()
	e.failover.cause = cause
	delete(e.c.n.homes, e.key)
	e.c.n.schedule(e.failover.backoff.Next(), e.connect)
}

// giveUp ends an endpoint that cannot be opened or resumed.
func (e *remoteEnd) giveUp(cause error) {
	f := e.failover
	e.disconnect()
	e.lost = cause
	switch {
	case f.opened != nil:
		f.opened(cause)
	case f.closed != nil: // the stream no longer knows the endpoint, which is what closing is for
		f.closed(0, nil)
	default:
		e.c.Lost(e.number, cause)
		e.failRequests(cause)
	}
}

// keep remembers a block until it is committed. An error is the session's mistake.
func (f *failover) keep(position uint64, block wire.Block) error {
	if position != f.position || position+block.Weight() > f.limit {
		return yr.E("send", yr.FrameMalformed, "a producer at %d with credit up to %d has sent %d bytes at %d",
			f.position, f.limit, block.Weight(), position)
	}
	f.position += block.Weight()
	f.uncommitted = append(f.uncommitted, sentBlock{position, slices.Clone(block)})
	return nil
}

// granted forgets the committed blocks.
func (f *failover) granted(g wire.Grant) {
	f.limit = max(f.limit, g.Limit)
	f.uncommitted = slices.DeleteFunc(f.uncommitted, func(b sentBlock) bool { return b.position < g.Taken })
}

// closeReplicated responds when the endpoint's elements or acknowledgments are committed. After homeTimeout it responds
// with an error, and keeps trying for as long as the endpoint can resume.
func (e *remoteEnd) closeReplicated(left bool, done func(uint64, error)) {
	n, f := e.c.n, e.failover
	respond := func(discarded uint64, err error) {
		done(discarded, err)
		done = ignoreClose
	}
	stopResponse := n.schedule(homeTimeout, func() { respond(0, e.errSilent()) })
	stopTrying := n.schedule(stream.ResumeTimeout, func() { e.giveUp(e.errSilent()) })
	afterFlush := func(_ uint64, err error) {
		if err != nil {
			respond(0, err)
		}
		f.left = left && e.open.Consumer // a home would wait for a producer that has left to resume
		f.closed = func(discarded uint64, err error) {
			stopResponse()
			stopTrying()
			respond(discarded, err)
		}
		e.sendClose()
	}
	if len(f.uncommitted) == 0 {
		afterFlush(0, nil)
		return
	}
	e.beginWait(wire.Wait{What: wire.WaitTaken, Position: f.position, Timeout: millis(stream.ResumeTimeout)}, afterFlush)
}

// sendClose sends the STREAM_CLOSE that is due, if the endpoint has a home.
func (e *remoteEnd) sendClose() {
	n, f := e.c.n, e.failover
	if f.closed == nil || e.opening {
		return
	}
	corr := e.expect(func(_ wire.Header, body []byte, err error) {
		discarded, err := decodeDone(body, err)
		if homeChanged(err) {
			e.reconnect(err)
			return
		}
		delete(e.p.remote, e.far)
		f.closed(discarded, err)
	})
	n.send(e.p.link, wire.AppendStreamClose(n.frame[:0], corr, e.far, f.left))
}
