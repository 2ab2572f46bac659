package datasystem

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"yr/pkg/edition"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/sdk/go/session"
)

const (
	// readAhead is how many elements a consumer asks for beyond those that it needs now.
	readAhead = 8192
	// answerGrace is how long the daemon's answer to a question whose time is over may take.
	answerGrace = 10 * time.Second
)

// Element is one element of a stream.
type Element struct {
	// ID counts from 1 in the order of the stream.
	ID uint64
	// Data is shared memory. It must not be written to, nor used after the element was acknowledged.
	Data []byte
}

// Consumer receives the elements of a stream for one subscription. One goroutine at a
// time may use it.
type Consumer struct {
	c      *Client
	stream string
	number uint32

	hasOldDefault bool // the edition has made the subscription transient, and not the program

	given uint64              // id of the last element that was handed out
	ready []Element           // what we know the place of; those before next were handed out
	next  int                 //
	lent  []lent              // memory that elements lie in, oldest first
	gap   damage              // elements behind those that are ready; zero: none
	late  chan session.Answer // to a question that was given up; nil: there is none

	// unmapped are the elements behind those that are ready, if mapping their memory has failed.
	// The daemon names each element only once, so the next Receive tries again.
	unmapped wire.Elements

	mu     sync.Mutex
	end    error // why it gives no more elements
	closed bool
}

// damage is a run of elements that the daemon's disk lost.
type damage struct {
	last uint64
	err  error
}

// lent is a segment that is mapped until an element is acknowledged.
type lent struct {
	last    uint64
	segment *session.Segment
}

// Consumer opens the consumer of a subscription; a subscription has one at a time. It
// receives what is sent from now on, and what other consumers have not acknowledged.
// From edition 0.5 on, a subscription of a durable stream is persistent, as with [Client.PersistentConsumer].
func (c *Client) Consumer(ctx context.Context, stream, subscription string) (*Consumer, error) {
	persistsIfDurable := c.session.Edition().Has(edition.PersistentSubscriptions)
	r, err := c.subscribe(ctx, stream, subscription, &wire.Endpoint{Durable: persistsIfDurable})
	if err == nil {
		r.hasOldDefault = !persistsIfDurable
	}
	return r, err
}

// TransientConsumer is [Client.Consumer] for a subscription that ends with Close, unless it is persistent already.
func (c *Client) TransientConsumer(ctx context.Context, stream, subscription string) (*Consumer, error) {
	return c.subscribe(ctx, stream, subscription, &wire.Endpoint{})
}

// PersistentConsumer is [Client.Consumer] for a subscription that outlives Close. The stream keeps its unacknowledged
// elements for the next consumer, until [Client.DeleteSubscription].
func (c *Client) PersistentConsumer(ctx context.Context, stream, subscription string) (*Consumer, error) {
	return c.subscribe(ctx, stream, subscription, &wire.Endpoint{Persistent: true})
}

func (c *Client) subscribe(ctx context.Context, stream, subscription string, e *wire.Endpoint) (*Consumer, error) {
	r := &Consumer{c: c, stream: stream}
	e.Consumer, e.Stream, e.Name = true, []byte(stream), []byte(subscription)
	position, err := c.streams.begin(ctx, r, e)
	if err != nil {
		return nil, err
	}
	r.number, r.given = e.Number, position
	return r, nil
}

// Receive waits until at least so many elements are there, and returns up to most. When the
// deadline of ctx passes before, it returns those that are there, which may be none. The slice
// is good until the next call.
//
// hot: once per batch.
func (r *Consumer) Receive(ctx context.Context, least, most int) ([]Element, error) {
	if err := r.ended(); err != nil {
		return nil, err
	}
	if least < 0 || most < max(least, 1) {
		return nil, yr.E("receive from stream "+r.stream, yr.ParamInvalid, "between %d and %d elements make no sense", least, most)
	}
	if r.gap.err != nil && len(r.ready) == r.next {
		err := r.gap.err
		r.given, r.gap = r.gap.last, damage{}
		return nil, err
	}
	if r.gap.err == nil && len(r.ready)-r.next < least || len(r.ready) == r.next {
		err := r.fetch(ctx, least-(len(r.ready)-r.next), most)
		if errors.Is(err, session.ErrBroken) { // the next connection would end the consumer too, but only later
			r.lost(errRestarted)
			return nil, errors.Join(r.ended(), err)
		}
		if err != nil {
			return nil, err
		}
	}
	got := r.ready[r.next:min(len(r.ready), r.next+most)]
	r.next += len(got)
	r.given += uint64(len(got))
	return got, nil
}

// fetch asks for the places of more elements.
func (r *Consumer) fetch(ctx context.Context, least, most int) error {
	if len(r.unmapped.Ranges) > 0 {
		before := len(r.ready) - r.next
		if err := r.mapElements(ctx); err != nil {
			return err
		}
		if least -= len(r.ready) - before; least <= 0 {
			return nil
		}
	}
	a, err := r.ask(ctx, wire.Receive{
		Number: r.number, Least: uint32(max(0, least)), Most: uint32(max(most, readAhead)), Timeout: patience(ctx), //nolint:gosec // checked by Receive
	})
	if err != nil {
		return err
	}
	if a.Head.Type == wire.StreamDone {
		last, err := wire.DecodeStreamDone(a.Body)
		if last > r.given && err != nil { // elements up to there are lost
			if r.next < len(r.ready) {
				r.gap = damage{last, err}
				return nil
			}
			r.given = last
		}
		return err
	}
	e, err := wire.DecodeStreamElements(a.Body)
	if err != nil {
		return err
	}
	r.unmapped = e
	return r.mapElements(ctx)
}

// mapElements makes the unmapped elements ready. It goes on after the deadline, at which the daemon sends what it has.
func (r *Consumer) mapElements(ctx context.Context) error {
	r.ready = append(r.ready[:0], r.ready[r.next:]...)
	r.next = 0
	for e := &r.unmapped; len(e.Ranges) > 0; e.Ranges = e.Ranges[1:] {
		if err := r.open(context.WithoutCancel(ctx), e.First, e.Ranges[0]); err != nil {
			return err
		}
		e.First += uint64(e.Ranges[0].Count)
	}
	return nil
}

// ask sends a question whose time the daemon keeps. One that was given up is answered all
// the same, and the next call takes that answer: elements are sent once.
func (r *Consumer) ask(ctx context.Context, q wire.Receive) (session.Answer, error) {
	if r.late != nil {
		select {
		case a := <-r.late:
			r.late = nil
			return a, nil
		case <-ctx.Done():
			return session.Answer{}, session.Ended(ctx)
		}
	}
	patient, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	stop := context.AfterFunc(ctx, func() {
		if errors.Is(ctx.Err(), context.Canceled) {
			cancel()
			return
		}
		time.AfterFunc(answerGrace, cancel)
	})
	defer stop()
	late := make(chan session.Answer, 1)
	a, err := r.c.session.Ask(patient, 0, func(dst []byte, corr uint64) []byte {
		return wire.AppendStreamReceive(dst, corr, q)
	}, func(a session.Answer) { late <- a })
	if err == nil {
		return a, nil
	}
	if patient.Err() != nil {
		r.late = late
	}
	if end := r.ended(); end != nil {
		return session.Answer{}, end
	}
	return session.Answer{}, err
}

// open maps the memory of elements and finds them in it.
func (r *Consumer) open(ctx context.Context, id uint64, place wire.Range) error {
	g, err := r.c.session.LookAtStream(ctx, place.Place)
	if err != nil {
		return err
	}
	if err := r.ended(); err != nil { // a restarted daemon has other bytes at that place
		g.Release()
		return err
	}
	r.lent = append(r.lent, lent{id + uint64(place.Count) - 1, g})
	b := g.At(place.Place)
	if place.Single {
		r.ready = append(r.ready, Element{id, b})
		return nil
	}
	expected := r.given + uint64(len(r.ready)) + 1 // a block may begin with elements that we had
	for len(b) > 0 {
		block, rest, err := wire.NextBlock(b)
		if err != nil {
			return err
		}
		block.Each(func(_ int, data []byte) bool {
			if id >= expected {
				r.ready = append(r.ready, Element{id, data})
			}
			id++
			return true
		})
		b = rest
	}
	return nil
}

// Ack says that no element up to id is needed any more, so that its room can be used again.
func (r *Consumer) Ack(id uint64) error {
	if err := r.ended(); err != nil {
		return err
	}
	if id > r.given {
		return yr.E("acknowledge", yr.ParamInvalid, "element %d of stream %s was not received yet", id, r.stream)
	}
	r.c.session.Send(0, func(dst []byte) []byte { return wire.AppendStreamNumbers(dst, wire.StreamAck, 0, r.number, id) })
	r.release(id)
	return nil
}

// release lets go of memory up to an element.
func (r *Consumer) release(id uint64) {
	n := 0
	for n < len(r.lent) && r.lent[n].last <= id {
		r.lent[n].segment.Release()
		n++
	}
	r.lent = append(r.lent[:0], r.lent[n:]...)
}

// Close ends the consumer, and its subscription unless that is persistent. It logs a warning with [slog] if that
// discards unacknowledged elements of a durable stream. It may be called again.
func (r *Consumer) Close() error {
	r.mu.Lock()
	over := r.closed
	r.closed, r.end = true, yr.E("stream "+r.stream, yr.StreamClosed, "the consumer is closed")
	r.mu.Unlock()
	r.release(^uint64(0))
	if over {
		return nil
	}
	discarded, err := r.c.streams.end(r.number)
	if discarded > 0 {
		details := []any{"stream", r.stream, "elements", discarded}
		if rule := edition.PersistentSubscriptions; r.hasOldDefault && r.c.session.ReportOldRule(rule) {
			details = append(details, "advice", rule.Advice())
		}
		slog.Warn("yr: closing a consumer has discarded unacknowledged durable elements; PersistentConsumer keeps them",
			details...)
	}
	return err
}

func (r *Consumer) ended() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.end
}

func (r *Consumer) granted(uint64, uint64) {}

func (r *Consumer) lost(err error) {
	r.mu.Lock()
	if r.end == nil {
		r.end = err
	}
	r.mu.Unlock()
}
