package stream

import (
	"time"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

// SubscriptionStream is the one type of subscription that there is: every subscription
// gets every element.
const SubscriptionStream = 0

// Consumer is a subscription and who reads it.
type Consumer struct {
	s      *Stream
	peer   Peer
	number uint32
	name   string

	persistent       bool // the subscription outlives Close
	persistIfDurable bool // the same, but only in a durable stream, which a later producer may create

	acked uint64 // id up to which it needs nothing any more
	sent  uint64 // id up to which it was told where elements are
	asked *asked // waits for elements

	// Only in replicated streams:
	id         uint64  // of the subscription's latest consumer
	cache      []Batch // the batches that follow sent
	cacheBytes int
	reading    bool // the cache is being filled from the log
}

type asked struct {
	wire.Receive
	corr  uint64
	timer *timer
}

// Consume opens a consumer. It begins after position: at what the slowest of the others
// still needs, and if there are none at what comes next.
func (b *Broker) Consume(k Key, peer Peer, e *wire.Endpoint) (c *Consumer, position uint64, err error) {
	op := "subscribe " + string(e.Name) + " to stream " + k.Name
	if b.closed {
		return nil, 0, yr.E(op, yr.Communication, "the node is shutting down")
	}
	if e.Kind != SubscriptionStream {
		return nil, 0, yr.E(op, yr.ParamInvalid, "only subscriptions of type STREAM are supported, in which every subscription gets every element")
	}
	if err := b.checkConsumerID(op, k, e); err != nil {
		return nil, 0, err
	}
	if s := b.streams[k]; s != nil {
		if err := s.finishReplay(op); err != nil {
			return nil, 0, err
		}
		old := s.consumers[string(e.Name)]
		if old != nil && old.peer != nil {
			if e.ID == 0 || e.ID != old.id {
				return nil, 0, yr.E(op, yr.Internal, "the subscription has a consumer; a subscription has one at a time")
			}
			old.Evict(errSuperseded)
		}
		if old == nil && s.config != nil && s.config.Mode != ManyToMany && len(s.consumers) > 0 {
			return nil, 0, yr.E(op, yr.ParamInvalid, "the stream's mode allows one consumer, and it has one")
		}
	}
	s := b.stream(k)
	c = &Consumer{
		s: s, peer: peer, number: e.Number, name: string(e.Name), acked: s.given, sent: s.given,
		persistent: e.Persistent, persistIfDurable: e.Durable, id: e.ID,
	}
	if old := s.consumers[c.name]; old != nil { // the subscription goes on where it was
		c.acked, c.sent, c.persistent = old.acked, old.acked, old.persistent || e.Persistent
	} else {
		s.came++
	}
	s.consumers[c.name] = c
	if e.Resumed && e.ID != 0 {
		if e.Extent > s.shown { // a later home has sent those elements
			delete(s.consumers, c.name)
			b.Unload(k, errSuperseded)
			return nil, 0, errSuperseded
		}
		c.sent = max(c.sent, e.Extent)
		c.Ack(e.Position)
	}
	s.noteNow()
	return c, c.acked, nil
}

// Receive answers when enough elements are there, or after a while with what there is.
//
// hot: once per answer, with some thousands of elements.
func (c *Consumer) Receive(corr uint64, r wire.Receive) {
	s := c.s
	switch {
	case s == nil || s.gone:
		c.peer.Done(corr, 0, errClosed("consumer"))
		return
	case s.replication != nil && c.id == 0:
		c.peer.Done(corr, 0, ErrReplicated)
		return
	case c.asked != nil:
		c.peer.Done(corr, 0, yr.E("receive from stream "+s.key.Name, yr.StreamInUse, "another thread is receiving with the same consumer"))
		return
	}
	c.asked = &asked{Receive: r, corr: corr}
	if r.Timeout == 0 || s.shown-c.sent >= uint64(r.Least) {
		c.answer()
		return
	}
	c.asked.timer = s.b.after(time.Duration(r.Timeout)*time.Millisecond, c.answer)
}

// answer sends what there is.
func (c *Consumer) answer() {
	s, a := c.s, c.asked
	s.b.stop(a.timer)
	if s.replication != nil && s.shown > c.sent && len(c.cache) == 0 {
		c.readLog()
		return
	}
	c.asked = nil
	d := Delivery{Last: s.shown}
	if s.shown > c.sent {
		if h := s.holeAfter(c.sent); h != nil {
			c.sent = h.last
			c.peer.Done(a.corr, h.last, h.error(s.key))
			return
		}
		most := min(uint64(max(a.Least, a.Most)), s.shown-c.sent)
		if s.replication != nil {
			d.First, d.Runs = c.cachedRuns(most)
		} else {
			d.First, d.Runs = s.runs(c.sent, most, c.peer.Budget(), s.b.runs[:0])
			s.b.runs = d.Runs
		}
		before := c.sent
		c.sent = d.First - 1
		out := yr.Elements{}
		for i := range d.Runs {
			c.sent += uint64(d.Runs[i].Count)
			out.Bytes += d.Runs[i].Size
		}
		out.N = c.sent - before
		s.count(yr.StreamFlow{Out: out})
	}
	d.Unread = s.shown - c.sent
	c.peer.Elements(c.number, a.corr, &d)
}

// Ack says that the consumer needs nothing up to id.
func (c *Consumer) Ack(id uint64) {
	if c.s == nil || id <= c.acked {
		return
	}
	c.acked = min(id, c.sent)
	c.s.note()
	c.s.reclaim()
}

// Name returns the name of the subscription.
func (c *Consumer) Name() string { return c.name }

func (c *Consumer) isPersistent() bool {
	return c.persistent || (c.persistIfDurable && c.s != nil && c.s.durable())
}

// Resumable reports whether the subscription stays if the consumer ends without Close.
func (c *Consumer) Resumable() bool {
	return c.s != nil && !c.s.gone && (c.persistent || c.s.durable())
}

// Close ends the consumer, and its subscription unless that is persistent. It returns how many unacknowledged
// elements of a durable stream the subscription has given up.
func (c *Consumer) Close() (discarded uint64) {
	if c.Resumable() && !c.isPersistent() && !c.s.retains() {
		discarded = c.s.shown - c.acked
	}
	c.end(c.isPersistent() && c.Resumable())
	return discarded
}

// Leave ends a consumer whose process did not close it.
func (c *Consumer) Leave() { c.end(c.Resumable()) }

// Evict is Leave for a consumer that is still open, and is told the cause.
func (c *Consumer) Evict(cause error) {
	c.peer.Lost(c.number, cause)
	c.interrupt(cause)
	c.Leave()
}

func (c *Consumer) end(keepSubscription bool) {
	s := c.s
	if s == nil {
		return
	}
	c.interrupt(errClosed("consumer")) // the request of another thread
	c.persistent = c.isPersistent()
	c.s = nil
	delete(s.consumers, c.name)
	if keepSubscription {
		s.consumers[c.name] = &Consumer{s: s, name: c.name, acked: c.acked, sent: c.acked, persistent: c.persistent, id: c.id}
	}
	s.note()
	s.left()
}

// Unsubscribe deletes a subscription that has no consumer, and frees the elements that only it needs.
func (b *Broker) Unsubscribe(k Key, name string) error {
	s, op := b.streams[k], "delete subscription "+name+" of stream "+k.Name
	if s == nil || s.consumers[name] == nil {
		return yr.E(op, yr.ObjectNotFound, "there is no such subscription; `yr stream show` lists those of a stream")
	}
	c := s.consumers[name]
	if c.peer != nil {
		return yr.E(op, yr.StreamInUse, "it has a consumer on node %s; close that first", c.peer.Node())
	}
	c.end(false)
	return nil
}
