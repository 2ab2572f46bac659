package stream

import (
	"errors"
	"slices"
	"time"

	"yr/pkg/share"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store"
)

const (
	// window is how far a producer may be ahead of the news that its elements were
	// taken: enough to hide the round trip, little enough to be kept for a second try.
	window = 1 << 20
	// MinMax is the smallest size of a stream.
	MinMax = 64 << 10
	// MaxPage is the largest page.
	MaxPage = 16 << 20
	// MinPage is the smallest one; all are multiples of it.
	MinPage = 4 << 10
	// DefaultMax is the size of a stream whose producers chose none. Such a stream holds less if shared memory is short.
	DefaultMax = 1 << 30
	// MaxRetain is the largest number of consumers that a stream waits for.
	MaxRetain = 16
)

// Producer is one producer. Its position counts the weight of everything it sent:
//
//	told ..... taken ..... received ..... limit
type Producer struct {
	MemoryTimeout time.Duration // see Wait

	s      *Stream
	peer   Peer
	number uint32
	id     uint64 // only in a replicated stream

	received uint64 // what came
	taken    uint64 // what is part of the stream
	told     uint64 // what the producer knows to be taken
	limit    uint64 // how far it may go
	dropped  uint64 // elements that nobody had subscribed to
	flushes  []*wait
}

// wait is a producer's question that is not answered yet.
type wait struct {
	p        *Producer
	corr     uint64
	position uint64
	timer    *timer

	onlyForMemory bool // the send has no timeout, so it waits for the node's memory but not for consumers
}

// check says what is wrong with what a producer asks for.
func (b *Broker) check(op string, e *wire.Endpoint) error {
	capacity := b.host.Capacity()
	invalid := func(format string, args ...any) error { return yr.E(op, yr.ParamInvalid, format, args...) }
	switch {
	case e.Page < MinPage || e.Page > MaxPage || e.Page%MinPage != 0:
		return invalid("a page has a multiple of 4096 bytes, up to 16 MiB, not %d", e.Page)
	case e.Max < MinMax || e.Max < 2*e.Page:
		return invalid("a stream has room for at least 64 KiB and two pages, not %d bytes", e.Max)
	case e.Max > capacity && e.Max != DefaultMax && !e.Replicated:
		return invalid("a stream of %d bytes never fits into this node's %d bytes of shared memory; choose a smaller max_stream_size, or start with a larger shared memory", e.Max, capacity)
	case e.Reserve%e.Page != 0 || e.Reserve > e.Max:
		return invalid("the reserve is a multiple of the page of %d bytes and at most the stream's size of %d, not %d", e.Page, e.Max, e.Reserve)
	case e.Retain > MaxRetain:
		return invalid("a stream waits for up to %d consumers, not %d", MaxRetain, e.Retain)
	case e.Kind > OneToOne:
		return invalid("there is no stream mode %d", e.Kind)
	}
	return nil
}

func configOf(e *wire.Endpoint) Config {
	return Config{
		Page: e.Page, Max: e.Max, Retain: e.Retain, Mode: e.Kind, CleanUp: e.CleanUp, Encrypt: e.Encrypt,
		Durable: e.Durable || e.Replicated, Replicated: e.Replicated,
	}
}

// admitProducer returns the reason why a stream cannot have this producer, or nil.
func (b *Broker) admitProducer(k Key, e *wire.Endpoint) error {
	op := "create a producer of stream " + k.Name
	if b.closed {
		return yr.E(op, yr.Communication, "the node is shutting down")
	}
	if err := b.check(op, e); err != nil {
		return err
	}
	s, c := b.streams[k], configOf(e)
	old := s.producerByID(e.ID)
	switch {
	case old != nil && old.s != nil: // it replaces its own earlier connection
		return nil
	case old == nil && e.Resumed:
		return yr.E(op, yr.StreamWorkerLost, "the stream was deleted, or this producer was cut off from it for more than %v; "+
			"elements since its last flush may be missing; open it again", ResumeTimeout)
	case s == nil:
		return nil
	case s.config != nil && *s.config != c:
		return yr.E(op, yr.ParamInvalid, "all producers of a stream have the same settings; the first one said %s, this one says %s", *s.config, c)
	case c.Mode == OneToOne && len(s.producers) > 0 || c.Mode != ManyToMany && len(s.consumers) > 1:
		return yr.E(op, yr.ParamInvalid, "its mode allows no more endpoints")
	}
	return s.finishReplay(op)
}

// Produce opens a producer, and grants it its first credit. A replicated stream must have been loaded.
func (b *Broker) Produce(k Key, peer Peer, e *wire.Endpoint) (*Producer, error) {
	if err := b.admitProducer(k, e); err != nil {
		return nil, err
	}
	op, c := "create a producer of stream "+k.Name, configOf(e)
	if c.Durable && !c.Replicated && b.host.Journal() == nil {
		return nil, yr.E(op, yr.ParamInvalid, "this node keeps no streams on disk; leave durable out")
	}
	if e.Reserve > 0 && !c.Replicated {
		p, err := b.page(store.Payer{Tenant: k.Tenant}, e.Reserve)
		if err != nil {
			return nil, yr.E(op, yr.StreamResource, "its reserve of %d bytes is not free now: %v", e.Reserve, err)
		}
		b.free(&page{Page: p})
	}
	s := b.stream(k)
	if s.config == nil {
		s.config = &c
		if c.Durable {
			s.journal = b.host.Journal()
			s.noteNow()
		}
	}
	p := &Producer{s: s, peer: peer, number: e.Number}
	if c.Replicated {
		s.register(p, e)
		p.tell(p.limit) // a producer that resumes may have missed its last grant
	}
	s.producers[p] = struct{}{}
	p.grant()
	return p, nil
}

// Send takes a block of elements; position is what the producer had sent before it.
// An error is a mistake of the peer.
//
// hot: once per block.
func (p *Producer) Send(position uint64, b []byte) error {
	block, rest, err := wire.NextBlock(b)
	if err != nil {
		return err
	}
	if len(rest) > 0 {
		return yr.E("send", yr.FrameMalformed, "%d bytes follow a block of elements", len(rest))
	}
	return p.receive(position, taken{from: p, block: block, weight: block.Weight()})
}

// SendPlaced takes one element that lies in shared memory and now belongs to the broker.
func (p *Producer) SendPlaced(position uint64, place yr.Place) error {
	return p.receive(position, taken{from: p, place: place, weight: place.Length + 4})
}

func (p *Producer) receive(position uint64, t taken) error {
	switch {
	case p.s == nil || p.s.gone:
		return nil // it was told
	case position+t.weight <= p.received:
		return nil // said again after a break
	case position != p.received:
		return yr.E("send", yr.FrameMalformed, "a producer is at %d, and goes on at %d", p.received, position)
	case position+t.weight > p.limit:
		return yr.E("send", yr.FrameMalformed, "a producer may go up to %d, and went to %d", p.limit, position+t.weight)
	}
	p.received += t.weight
	p.s.take(t)
	if p.limit-p.received < p.window()/2 || p.taken-p.told > p.window()/4 {
		p.grant()
	}
	return nil
}

// window is how much credit the producer has at most.
func (p *Producer) window() uint64 { return min(window, p.s.most()) }

// took is told that weight more of what the producer sent is part of the stream.
func (p *Producer) took(weight uint64) {
	p.taken += weight
	for len(p.flushes) > 0 && p.flushes[0].position <= p.taken {
		w := p.flushes[0]
		p.flushes = p.flushes[1:]
		p.s.b.stop(w.timer)
		p.peer.Done(w.corr, p.taken, nil)
	}
}

// most is how much the stream may hold. Streams of the default size share three quarters of the memory, and each
// takes at most two thirds of what the others leave. Stalled streams thus leave room for objects and for further streams.
func (s *Stream) most() uint64 {
	if s.replication != nil {
		return min(s.config.Max, bufferBytes)
	}
	room := s.b.host.Capacity()
	if s.config.Max == DefaultMax {
		room = room / 4 * 3
		room = max(MinMax, (room-min(room, s.b.used-s.used))/3*2)
	}
	return min(s.config.Max, room)
}

// free is how much more the stream may hold.
func (s *Stream) free() uint64 {
	most := s.most()
	if len(s.backlog) > 0 || s.stuck != nil || s.used >= most {
		return 0
	}
	return most - s.used
}

// grant moves the producer's limit, and says what was taken. Producers share the room
// that there is: one alone can fill the stream to its last byte, several may pass its size
// by what the idle ones among them were granted.
func (p *Producer) grant() {
	s := p.s
	limit := p.limit
	if len(s.waiting) == 0 {
		limit = max(limit, p.received+min(p.window(), s.free()/uint64(len(s.producers))))
	}
	if limit-p.limit < p.window()/4 && p.taken-p.told <= p.window()/4 {
		return
	}
	p.tell(limit)
}

func (p *Producer) tell(limit uint64) {
	p.limit, p.told = limit, p.taken
	p.peer.Grant(wire.Grant{Number: p.number, Taken: p.taken, Limit: p.limit, Dropped: p.dropped})
}

// drop notes elements that nobody will receive. The producer hears of the first at once.
func (p *Producer) drop(count uint32) {
	first := p.dropped == 0
	if p.dropped += uint64(count); first {
		p.tell(p.limit)
	}
}

// Wait answers when the producer may go up to a position, or when what it sent up to
// there is part of the stream; or says after a while that this did not happen. A request
// for room without a timeout still waits for the node's memory, up to MemoryTimeout.
func (p *Producer) Wait(corr uint64, q wire.Wait) {
	s := p.s
	if s == nil || s.gone {
		p.peer.Done(corr, 0, errClosed("producer"))
		return
	}
	w := &wait{p: p, corr: corr, position: q.Position}
	if q.What == wire.WaitTaken {
		if p.taken >= q.Position || s.stuck != nil {
			p.peer.Done(corr, p.taken, s.stuck)
			return
		}
		p.flushes = append(p.flushes, w)
		w.timer = s.b.after(time.Duration(q.Timeout)*time.Millisecond, func() {
			p.flushes = slices.DeleteFunc(p.flushes, func(o *wait) bool { return o == w })
			p.peer.Done(corr, p.taken, s.notFlushed(q.Timeout))
		})
		return
	}
	if len(s.waiting) == 0 && s.admit(w) {
		return
	}
	timeout := time.Duration(q.Timeout) * time.Millisecond
	if timeout == 0 && s.awaitsMemory() {
		timeout, w.onlyForMemory = p.MemoryTimeout, true
	}
	if timeout == 0 {
		p.peer.Done(corr, 0, s.full())
		return
	}
	s.waiting = append(s.waiting, w)
	w.timer = s.b.after(timeout, func() {
		s.waiting = slices.DeleteFunc(s.waiting, func(o *wait) bool { return o == w })
		p.peer.Done(corr, 0, s.full())
		s.serve()
	})
}

// awaitsMemory reports whether only the node's queue for memory holds the producers up.
func (s *Stream) awaitsMemory() bool {
	_, isAwaited := errors.AsType[*AwaitedError](s.noPage)
	return isAwaited && len(s.backlog) > 0 && s.stuck == nil && s.used < s.most()
}

func (s *Stream) notFlushed(timeoutMS uint32) error {
	cause := ""
	if len(s.backlog) > 0 {
		cause = ", because " + yr.Reason(s.full())
	}
	return yr.E("flush stream "+s.key.Name, yr.DeadlineExceeded, "not everything was taken within %d ms%s", timeoutMS, cause)
}

// admit answers a producer if there is room for what it wants to send.
func (s *Stream) admit(w *wait) bool {
	p := w.p
	need := w.position - min(p.received, w.position)
	if free := s.free(); need > free && (s.used > 0 || len(s.backlog) > 0) {
		return false
	}
	p.tell(max(p.limit, w.position))
	p.peer.Done(w.corr, p.taken, nil)
	return true
}

// serve lets waiting producers go on in the order in which they came, and the others
// when none waits.
func (s *Stream) serve() {
	if s.gone {
		return
	}
	for len(s.waiting) > 0 {
		w := s.waiting[0]
		switch {
		case s.admit(w):
		case w.onlyForMemory && !s.awaitsMemory():
			w.p.peer.Done(w.corr, 0, s.full())
		default:
			return
		}
		s.b.stop(w.timer)
		s.waiting = s.waiting[1:]
	}
	for p := range s.producers {
		if p.limit-p.received < p.window()/2 {
			p.grant()
		}
	}
}

// full is the error of a producer that found no room.
func (s *Stream) full() error {
	op := "send to stream " + s.key.Name
	if s.stuck != nil {
		return s.stuck
	}
	if s.replication != nil {
		return yr.E(op, yr.StoreFull, "%d bytes are waiting to be stored by the masters; try again, or see `yr health`", s.used)
	}
	if len(s.backlog) > 0 && share.IsRefusal(s.noPage) {
		return yr.Wrap(op, yr.StoreFull, s.noPage)
	}
	if len(s.backlog) > 0 {
		return yr.E(op, yr.StoreFull, "this node's shared memory is full; release objects, or start with a larger shared memory")
	}
	return yr.E(op, yr.StoreFull, "it holds %d of %d bytes; its %d consumers must acknowledge elements before it takes more", s.used, s.most(), len(s.consumers))
}

// Durable reports whether the elements of the stream are written to disk.
func (p *Producer) Durable() bool { return p.s != nil && p.s.durable() }

// Close ends the producer. What it sent stays.
func (p *Producer) Close() {
	s := p.s
	if s == nil {
		return
	}
	p.disconnect()
	if s.replication != nil {
		delete(s.replication.producers, p.id)
	}
	s.left()
}

// disconnect ends the producer's requests, and takes it out of the stream's open producers.
func (p *Producer) disconnect() {
	s := p.s
	p.s = nil
	over := func(w *wait) bool {
		if w.p == p {
			s.b.stop(w.timer)
			p.peer.Done(w.corr, p.taken, errClosed("producer"))
		}
		return w.p == p
	}
	p.flushes = slices.DeleteFunc(p.flushes, over)
	s.waiting = slices.DeleteFunc(s.waiting, over)
	delete(s.producers, p)
}

func errClosed(what string) error {
	return yr.E("stream", yr.StreamClosed, "the %s is closed", what)
}
