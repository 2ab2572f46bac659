package datasystem

import (
	"context"
	"math"
	"sync"
	"time"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

// StreamOptions say how a stream is kept. All producers of a stream say the same, but for
// Reserve. The zero value is what [DefaultStream] has.
type StreamOptions struct {
	// PageSize is the memory that the stream takes at a time: a multiple of 4096, up to 16 MiB.
	PageSize uint64
	// MaxSize is how many bytes of elements it holds until they are acknowledged.
	MaxSize uint64
	// Reserve must be free when the producer is opened: a multiple of PageSize.
	Reserve uint64
	// Retain keeps everything until so many consumers have come, up to 16. With 0, what
	// nobody subscribed to is let go.
	Retain int
	// CleanUp deletes the stream when its last producer and consumer have closed.
	CleanUp bool
	// Durable keeps elements on disk: they survive a restart of the cluster.
	Durable bool
	// Replicated keeps elements on the disks of the masters: they survive the loss of any node, and MaxSize does
	// not limit the backlog. Close then waits as Flush does.
	Replicated bool
}

// DefaultStream is what empty fields of StreamOptions stand for.
var DefaultStream = StreamOptions{PageSize: 1 << 20, MaxSize: 100 << 20}

// streams are the endpoints of a client.
type streams struct {
	c    *Client
	mu   sync.Mutex
	last uint32
	open map[uint32]endpoint
}

// endpoint is a producer or a consumer.
type endpoint interface {
	granted(taken, limit uint64)
	lost(err error)
}

func newStreams(c *Client) *streams {
	ss := &streams{c: c, open: make(map[uint32]endpoint)}
	c.session.Handle(wire.StreamGrant, func(_ wire.Header, body []byte) {
		var taken, limit uint64
		if number, err := wire.DecodeStreamNumbers(body, &taken, &limit); err == nil {
			if e := ss.find(number); e != nil {
				e.granted(taken, limit)
			}
		}
	})
	c.session.Handle(wire.StreamLost, func(_ wire.Header, body []byte) {
		if number, cause, err := wire.DecodeStreamLost(body); err == nil {
			if e := ss.find(number); e != nil {
				e.lost(cause)
			}
		}
	})
	return ss
}

func (ss *streams) find(number uint32) endpoint {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	return ss.open[number]
}

// begin opens an endpoint under a number of its own; the answer is its position.
func (ss *streams) begin(ctx context.Context, e endpoint, o *wire.Endpoint) (position uint64, err error) {
	ss.mu.Lock()
	ss.last++
	for ss.last == 0 || ss.open[ss.last] != nil { // the numbers wrap around
		ss.last++
	}
	o.Number = ss.last
	ss.open[o.Number] = e
	ss.mu.Unlock()
	position, err = ss.done(ctx, func(dst []byte, corr uint64) []byte { return wire.AppendStreamOpen(dst, corr, o) })
	if err != nil {
		ss.forget(o.Number)
	}
	return position, err
}

func (ss *streams) forget(number uint32) {
	ss.mu.Lock()
	delete(ss.open, number)
	ss.mu.Unlock()
}

// end closes an endpoint at the daemon, and returns how many durable elements that has discarded.
func (ss *streams) end(number uint32) (uint64, error) {
	discarded, err := ss.done(context.Background(), func(dst []byte, corr uint64) []byte {
		return wire.AppendStreamClose(dst, corr, number, false)
	})
	ss.forget(number)
	return discarded, err
}

// done asks what is answered with STREAM_DONE.
func (ss *streams) done(ctx context.Context, add func(dst []byte, corr uint64) []byte) (uint64, error) {
	a, err := ss.c.session.AskAgain(ctx, add, nil)
	if err != nil {
		return 0, err
	}
	return wire.DecodeStreamDone(a.Body)
}

var errRestarted = yr.E("stream", yr.StreamWorkerLost, "the node's daemon was restarted; open the producer or consumer again")

// joined is told of every new connection. Endpoints end with theirs.
func (ss *streams) joined(bool) {
	ss.mu.Lock()
	old := ss.open
	ss.open = make(map[uint32]endpoint)
	ss.mu.Unlock()
	for _, e := range old {
		e.lost(errRestarted)
	}
}

// DeleteStream deletes a stream that nobody has open.
func (c *Client) DeleteStream(ctx context.Context, stream string) error {
	_, err := c.askStream(ctx, wire.AskDelete, stream)
	return err
}

// DeleteSubscription deletes a subscription that has no consumer, and gives up its unacknowledged elements.
func (c *Client) DeleteSubscription(ctx context.Context, stream, subscription string) error {
	_, err := c.askSubscription(ctx, wire.AskUnsubscribe, stream, subscription)
	return err
}

// SubscriptionLag returns the number of elements that a subscription has not acknowledged.
func (c *Client) SubscriptionLag(ctx context.Context, stream, subscription string) (uint64, error) {
	return c.askSubscription(ctx, wire.AskLag, stream, subscription)
}

func (c *Client) askSubscription(ctx context.Context, what uint8, stream, subscription string) (uint64, error) {
	return c.streams.done(ctx, func(dst []byte, corr uint64) []byte {
		return wire.AppendStreamAsk(dst, corr, what, []byte(stream), wire.AppendSubscription(nil, subscription))
	})
}

// StreamID returns a number that distinguishes a stream from a deleted one of the same name.
func (c *Client) StreamID(ctx context.Context, stream string) (uint64, error) {
	return c.streams.done(ctx, func(dst []byte, corr uint64) []byte {
		return wire.AppendStreamAsk(dst, corr, wire.AskID, []byte(stream), nil)
	})
}

// Producers is the number of nodes on which the stream has producers; 0 if there is no such stream.
func (c *Client) Producers(ctx context.Context, stream string) (int, error) {
	return c.askStream(ctx, wire.AskProducers, stream)
}

// Consumers is how many consumers the stream has; 0 if there is no such stream.
func (c *Client) Consumers(ctx context.Context, stream string) (int, error) {
	return c.askStream(ctx, wire.AskConsumers, stream)
}

func (c *Client) askStream(ctx context.Context, what uint8, stream string) (int, error) {
	n, err := c.streams.done(ctx, func(dst []byte, corr uint64) []byte {
		return wire.AppendStreamAsk(dst, corr, what, []byte(stream), nil)
	})
	return int(n), err //nolint:gosec // a count
}

// patience is how long the daemon may take to answer, in its unit.
func patience(ctx context.Context) uint32 {
	deadline, ok := ctx.Deadline()
	if !ok {
		return math.MaxUint32
	}
	return uint32(min(max(0, time.Until(deadline).Milliseconds()), math.MaxUint32))
}
