package streams

// The requests of a remoteEnd that have a timeout. The home normally keeps the time. If it is silent, this node
// responds in its place, and keeps elements that arrive late for the next request.

import (
	"slices"
	"time"

	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store"
)

// memoryRetry is how often room for elements that have come is looked for.
const memoryRetry = 10 * time.Millisecond

// pendingWait is a producer's STREAM_WAIT.
type pendingWait struct {
	wire.Wait
	deadline  time.Time
	stopTimer func()
	done      func(taken uint64, err error)
}

// pendingReceive is a consumer's STREAM_RECEIVE.
type pendingReceive struct {
	wire.Receive
	corr      uint64
	deadline  time.Time
	stopTimer func()
}

// inbox has what the home has sent and the consumer has not been told.
type inbox struct {
	wire.Elements
	count uint64 // of the elements in Ranges that are new to the consumer
	err   error  // follows the elements
	errID uint64 // with err, the ID of the last element that the disk has lost
}

func millis(d time.Duration) uint32 {
	return uint32(max(0, d+time.Millisecond-1) / time.Millisecond) //nolint:gosec // timeouts come as u32
}

// startTimer calls expire when the response to a request is overdue.
func (e *remoteEnd) startTimer(timeoutMillis uint32, expire func()) (deadline time.Time, stop func()) {
	n, timeout := e.c.n, time.Duration(timeoutMillis)*time.Millisecond
	deadline = n.host.Now().Add(timeout)
	if !e.homeUnreachable() {
		timeout += responseGrace
	}
	return deadline, n.schedule(timeout, expire)
}

func (e *remoteEnd) homeUnreachable() bool { return e.p != nil && e.p.unreachable() }

// errSilent is the error of a request that the home has not answered.
func (e *remoteEnd) errSilent() error {
	if e.failover == nil {
		return errUnreachable(e.key, e.p.node)
	}
	reason := "its home does not respond"
	if e.failover.cause != nil {
		reason = yr.Reason(e.failover.cause)
	}
	return yr.E("stream "+e.key.Name, yr.Unavailable,
		"it is failing over, or a majority of the masters cannot be reached; try again (%s)", reason)
}

// expect is Link.Expect for a response that is void after a failover.
func (e *remoteEnd) expect(onResponse func(wire.Header, []byte, error)) uint64 {
	p, connection := e.p, e.connection
	return p.link.Expect(func(h wire.Header, body []byte, err error) {
		if h.Type == wire.StreamBlocks {
			body = p.joined(h, body)
		}
		if connection == e.connection {
			e.silentSince = time.Time{}
			onResponse(h, body, err)
		}
	})
}

// failRequests ends all pending requests.
func (e *remoteEnd) failRequests(err error) {
	for len(e.waits) > 0 {
		e.finishWait(e.waits[0], 0, err)
	}
	if e.asked != nil {
		e.c.Done(e.takeReceive().corr, 0, err)
	}
}

func (e *remoteEnd) wait(corr uint64, q wire.Wait) {
	if e.lost != nil {
		e.c.Done(corr, 0, e.lost)
		return
	}
	if e.failover != nil && q.What == wire.WaitRoom && q.Timeout == 0 {
		q.Timeout = millis(homeTimeout) // the stream is not full: the producer is only ahead of the commits
	}
	e.beginWait(q, func(taken uint64, err error) {
		if e.interrupted(err) {
			e.paused.wait(corr, q)
			return
		}
		e.c.Done(corr, taken, err)
	})
}

func (e *remoteEnd) beginWait(q wire.Wait, done func(uint64, error)) {
	w := &pendingWait{Wait: q, done: done}
	w.deadline, w.stopTimer = e.startTimer(q.Timeout, func() { e.finishWait(w, 0, e.errSilent()) })
	e.waits = append(e.waits, w)
	if !e.opening {
		e.sendWait(w)
	}
}

func (e *remoteEnd) sendWait(w *pendingWait) {
	n := e.c.n
	w.Number, w.Timeout = e.far, millis(w.deadline.Sub(n.host.Now()))
	corr := e.expect(func(_ wire.Header, body []byte, err error) {
		taken, err := decodeDone(body, err)
		if !e.failsOver(err) {
			e.finishWait(w, taken, err)
		}
	})
	n.send(e.p.link, wire.AppendStreamWait(n.frame[:0], corr, w.Wait))
}

func (e *remoteEnd) finishWait(w *pendingWait, taken uint64, err error) {
	if i := slices.Index(e.waits, w); i >= 0 {
		e.waits = slices.Delete(e.waits, i, i+1)
		w.stopTimer()
		w.done(taken, err)
	}
}

func (e *remoteEnd) receive(corr uint64, q wire.Receive) {
	switch {
	case e.lost != nil:
		e.c.Done(corr, 0, e.lost)
	case e.asked != nil:
		e.c.Done(corr, 0, yr.E("receive from stream "+e.key.Name, yr.StreamInUse, "another thread is receiving with the same consumer"))
	default:
		e.asked = &pendingReceive{Receive: q, corr: corr}
		e.asked.deadline, e.asked.stopTimer = e.startTimer(q.Timeout, e.expireReceive)
		e.fetch()
	}
}

// fetch answers the pending receive from the inbox, or asks the home for the missing elements.
func (e *remoteEnd) fetch() {
	n, r := e.c.n, e.asked
	switch {
	case r == nil:
	case e.inbox.err != nil || e.inbox.count >= uint64(max(1, r.Least)):
		e.respond(nil)
	case e.failover != nil && e.copiedBytes >= n.host.Capacity()/4: // the backlog may be larger than the memory
		e.respond(e.errNoMemory())
	case e.opening || e.fetching:
	case e.paused != nil:
		e.paused.receive(e.takeReceive().corr, r.Receive)
	default:
		q := r.Receive
		q.Number, q.Timeout = e.far, millis(r.deadline.Sub(n.host.Now()))
		q.Least -= uint32(e.inbox.count) //nolint:gosec // it is smaller
		e.fetching = true
		corr := e.expect(func(h wire.Header, body []byte, err error) { e.onFetched(r, h, body, err) })
		n.send(e.p.link, wire.AppendStreamReceive(n.frame[:0], corr, q))
	}
}

// onFetched handles the home's response to r, which may have expired.
func (e *remoteEnd) onFetched(r *pendingReceive, h wire.Header, body []byte, err error) {
	var lostUpTo, first uint64
	var blocks []byte
	if h.Type == wire.StreamBlocks {
		first, e.inbox.Last, blocks, err = wire.DecodeStreamBlocks(body)
	} else {
		lostUpTo, err = decodeDone(body, err)
	}
	if err == nil {
		e.accept(r, first, blocks)
		return
	}
	e.fetching = false
	if !e.interrupted(err) && !e.failsOver(err) {
		e.inbox.err, e.inbox.errID = err, lostUpTo
	}
	e.fetch()
}

// accept adds the blocks of a response to the inbox. If shared memory has no room, it tries again until there is.
func (e *remoteEnd) accept(r *pendingReceive, first uint64, blocks []byte) {
	if e.closed || e.c.closed {
		e.failRequests(errEndpointClosed)
		return
	}
	if !e.copyIn(first, blocks) {
		if !e.needsMemory {
			blocks = slices.Clone(blocks)
		}
		e.needsMemory = true
		if e.asked != nil && e.inbox.count > 0 {
			e.respond(nil)
		}
		connection := e.connection
		e.c.n.schedule(memoryRetry, func() {
			if connection == e.connection {
				e.accept(r, first, blocks)
			}
		})
		return
	}
	e.fetching, e.needsMemory = false, false
	// The home of a replicated stream responds with the batches that it has at hand, which may be too few.
	partial := e.failover != nil && e.fetched < e.inbox.Last
	if e.asked == r && !partial {
		e.respond(nil)
	}
	e.fetch()
}

// copyIn copies blocks to shared memory. It returns false if there is no room.
func (e *remoteEnd) copyIn(first uint64, blocks []byte) bool {
	count := uint32(0)
	for rest := blocks; len(rest) > 0; {
		var b wire.Block
		if b, rest, e.inbox.err = wire.NextBlock(rest); e.inbox.err != nil {
			return true
		}
		count += uint32(b.Len()) //nolint:gosec // it came as a u32
	}
	if count == 0 {
		return true
	}
	page, err := e.c.n.host.Page(store.Payer{Tenant: e.key.Tenant, Need: store.ToRead}, uint64(len(blocks)))
	if err != nil {
		return false
	}
	copy(page.Bytes, blocks)
	if e.inbox.count == 0 {
		e.inbox.First = first
	}
	last := first + uint64(count) - 1
	e.inbox.Ranges = append(e.inbox.Ranges, wire.Range{Place: page.Place, Count: count})
	e.inbox.count += last - max(e.fetched, first-1)
	e.copies = append(e.copies, elementCopy{last, page.Place})
	e.fetched, e.copiedBytes = last, e.copiedBytes+page.Place.Length
	return true
}

// expireReceive answers a receive in place of the home. A short silence, as during a failover, is no error.
func (e *remoteEnd) expireReceive() {
	now := e.c.n.host.Now()
	if e.silentSince.IsZero() {
		e.silentSince = now
	}
	switch {
	case e.needsMemory:
		e.respond(e.errNoMemory())
	case e.homeUnreachable() || now.Sub(e.silentSince) >= homeTimeout:
		e.respond(e.errSilent())
	default:
		e.respond(nil)
	}
}

// errNoMemory is nil for a request that needs no element, because SDKs send those while they still have some.
func (e *remoteEnd) errNoMemory() error {
	if e.asked.Least == 0 {
		return nil
	}
	return yr.E("receive from stream "+e.key.Name, yr.StoreFull,
		"this node's shared memory has no room for more elements; acknowledge the %d bytes that were received, or release objects",
		e.copiedBytes)
}

// respond answers the pending receive from the inbox. If that is empty, the response is ifEmpty, which may be nil.
func (e *remoteEnd) respond(ifEmpty error) {
	n, in, corr := e.c.n, &e.inbox, e.takeReceive().corr
	switch {
	case in.count == 0 && in.err != nil:
		e.c.Done(corr, in.errID, in.err)
		in.err, in.errID = nil, 0
	case in.count == 0 && ifEmpty != nil:
		e.c.Done(corr, 0, ifEmpty)
	default:
		n.send(e.c.conn, wire.AppendStreamElements(n.frame[:0], corr, &in.Elements))
		in.First, in.Ranges, in.count = 0, in.Ranges[:0], 0
	}
}

func (e *remoteEnd) takeReceive() *pendingReceive {
	r := e.asked
	e.asked = nil
	r.stopTimer()
	return r
}
