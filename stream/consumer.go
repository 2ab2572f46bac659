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

	acked uint64 // id up to which it needs nothing any more
	sent  uint64 // id up to which it was told where elements are
	asked *asked // waits for elements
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
	if s := b.streams[k]; s != nil {
		if err := s.finishReplay(op); err != nil {
			return nil, 0, err
		}
		if old := s.consumers[string(e.Name)]; old != nil && old.peer != nil {
			return nil, 0, yr.E(op, yr.Internal, "the subscription has a consumer; a subscription has one at a time")
		}
		if s.config != nil && s.config.Mode != ManyToMany && len(s.consumers) > 0 {
			return nil, 0, yr.E(op, yr.ParamInvalid, "the stream's mode allows one consumer, and it has one")
		}
	}
	s := b.stream(k)
	c = &Consumer{s: s, peer: peer, number: e.Number, name: string(e.Name), acked: s.given, sent: s.given}
	if old := s.consumers[c.name]; old != nil { // of a durable stream: it goes on where it was
		c.acked, c.sent = old.acked, old.acked
	} else {
		s.came++
	}
	s.consumers[c.name] = c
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
	c.asked = nil
	s.b.stop(a.timer)
	d := Delivery{Last: s.shown}
	if s.shown > c.sent {
		if h := s.holeAfter(c.sent); h != nil {
			c.sent = h.last
			c.peer.Done(a.corr, h.last, h.error(s.key))
			return
		}
		most := min(uint64(max(a.Least, a.Most)), s.shown-c.sent)
		d.First, d.Runs = s.runs(c.sent, most, c.peer.Budget(), s.b.runs[:0])
		before := c.sent
		c.sent = d.First - 1
		out := yr.Elements{}
		for i := range d.Runs {
			c.sent += uint64(d.Runs[i].Count)
			out.Bytes += d.Runs[i].Size
		}
		out.N = c.sent - before
		s.count(yr.StreamFlow{Out: out})
		s.b.runs = d.Runs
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
	c.s.reclaim()
}

// Close ends the subscription, and whoever waits for its elements.
func (c *Consumer) Close() {
	s := c.s
	if s == nil {
		return
	}
	c.s = nil
	if a := c.asked; a != nil { // of another thread
		s.b.stop(a.timer)
		c.asked = nil
		c.peer.Done(a.corr, 0, errClosed("consumer"))
	}
	delete(s.consumers, c.name)
	s.note()
	s.left()
}
