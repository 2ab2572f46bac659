package stream

// The endpoints of a replicated stream have IDs, under which their nodes open them again after a failover.
// A producer's committed position is stored with its elements, so a block that is sent twice is taken once.

import (
	"time"
	"unicode/utf8"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

// ResumeTimeout is how long a replicated stream remembers the position of a producer that has lost its connection.
const ResumeTimeout = 10 * time.Minute

// ErrReplicated tells a consumer's node to open the consumer again with an ID. Only older nodes pass it on.
var ErrReplicated error = yr.E("stream", yr.VersionMismatch, "it is replicated; upgrade this node to use it")

// errSuperseded ends the earlier of two connections of one endpoint.
var errSuperseded error = yr.E("stream", yr.StreamNotFound, "the producer or consumer has connected again")

// producerByID returns nil unless the stream is replicated and knows the producer. s may be nil.
func (s *Stream) producerByID(id uint64) *Producer {
	if s == nil || s.replication == nil {
		return nil
	}
	return s.replication.producers[id]
}

// register records a producer under its ID. It continues where an earlier one with that ID has stopped.
func (s *Stream) register(p *Producer, e *wire.Endpoint) {
	if old := s.producerByID(e.ID); old != nil {
		if old.s != nil {
			old.peer.Lost(old.number, errSuperseded)
			old.disconnect()
		}
		p.received, p.taken = old.received, old.taken
		for i := range s.unsynced {
			if s.unsynced[i].from == old {
				s.unsynced[i].from = p
			}
		}
	}
	p.id, p.limit = e.ID, max(p.received, e.Extent) // A home that never stored the producer may have granted credit too.
	s.replication.producers[p.id] = p
}

// Leave ends a producer that was not closed. A replicated stream lets it resume.
func (p *Producer) Leave() {
	s := p.s
	if s == nil || s.replication == nil || s.gone {
		p.Close()
		return
	}
	p.disconnect()
	s.awaitResume(p)
	s.left()
}

// awaitResume remembers a disconnected producer for ResumeTimeout.
func (s *Stream) awaitResume(p *Producer) {
	s.replication.producers[p.id] = p
	s.b.after(ResumeTimeout, func() {
		if s.producerByID(p.id) == p {
			delete(s.replication.producers, p.id)
			s.note()
			s.left()
		}
	})
}

// checkConsumerID verifies that exactly the consumers of replicated streams have IDs, and that a consumer
// that resumes still has its subscription.
func (b *Broker) checkConsumerID(op string, k Key, e *wire.Endpoint) error {
	switch replicated := b.IsReplicated(k); {
	case !replicated && e.ID == 0:
		return nil
	case !replicated:
		return yr.E(op, yr.StreamWorkerLost, "the stream was deleted; subscribe again")
	case e.ID == 0:
		return ErrReplicated
	case !utf8.Valid(e.Name):
		return yr.E(op, yr.ParamInvalid, "the name of a replicated stream's subscription must be valid UTF-8")
	}
	if old := b.streams[k].consumers[string(e.Name)]; e.Resumed && (old == nil || old.id != e.ID) {
		return yr.E(op, yr.StreamWorkerLost,
			"while this consumer was cut off, its subscription was deleted or got another consumer; subscribe again")
	}
	return nil
}

// Handover describes a consumer, and the request that it has pending.
type Handover struct {
	Endpoint wire.Endpoint
	Receive  *wire.Receive // nil if no request is pending
	Corr     uint64
}

// HandOver ends a consumer without answering its request, so that it can be opened again with an ID.
func (c *Consumer) HandOver() Handover {
	h := Handover{Endpoint: wire.Endpoint{
		Number: c.number, Consumer: true, Stream: []byte(c.s.key.Name), Name: []byte(c.name), Persistent: c.persistent,
		Durable: c.persistIfDurable,
	}}
	if a := c.asked; a != nil {
		a.Timeout = uint32(max(0, a.timer.at.Sub(c.s.b.host.Now()).Milliseconds())) //nolint:gosec // it only shrinks
		h.Receive, h.Corr, c.asked = &a.Receive, a.corr, nil
		c.s.b.stop(a.timer)
	}
	c.Leave()
	return h
}
