package datasystem

import (
	"cmp"
	"context"
	"encoding/binary"
	"slices"
	"sync"
	"time"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

const (
	// blockBytes of elements are worth a frame of their own.
	blockBytes = 64 << 10
	// placedFrom is the size from which an element is written to shared memory here.
	placedFrom = 64 << 10
	// linger is how long an element may wait for others, after one that left at once.
	linger = time.Millisecond
)

// Producer adds elements to a stream. Its methods may be called by many goroutines;
// the elements of each keep their order.
type Producer struct {
	c          *Client
	stream     string
	number     uint32
	max        uint64
	replicated bool // if so, Close confirms the elements as Flush does

	mu       sync.Mutex
	position uint64 // of the next element: 4 bytes and its size for each one before it
	packed   uint64 // of the next frame
	taken    uint64 // everything up to here is part of the stream
	limit    uint64 // how far it may go
	sizes    []byte // of elements that are in no frame yet
	data     []byte // and their bytes
	left     time.Time
	timer    *time.Timer
	end      error // why it takes no more elements
	closed   bool
}

// Producer opens a producer, and the stream itself if it is the first one.
func (c *Client) Producer(ctx context.Context, stream string, o StreamOptions) (*Producer, error) {
	if o.PageSize == 0 {
		o.PageSize = DefaultStream.PageSize
	}
	if o.MaxSize == 0 {
		o.MaxSize = DefaultStream.MaxSize
	}
	p := &Producer{c: c, stream: stream, max: o.MaxSize, replicated: o.Replicated}
	p.timer = time.AfterFunc(time.Hour, p.late)
	p.timer.Stop()
	e := &wire.Endpoint{
		Stream: []byte(stream), Page: o.PageSize, Max: o.MaxSize, Reserve: o.Reserve, Replicated: o.Replicated,
		Retain: uint32(max(0, o.Retain)), CleanUp: o.CleanUp, Durable: o.Durable, //nolint:gosec // the daemon refuses what is over 16
	}
	if _, err := c.streams.begin(ctx, p, e); err != nil {
		return nil, err
	}
	p.number = e.Number
	return p, nil
}

// Send adds an element; it leaves at once or within a millisecond, together with others.
// When the stream is full it waits for room, first come first served, until ctx ends.
//
// hot: once per element.
func (p *Producer) Send(ctx context.Context, element []byte) error {
	return p.send(ctx, element, true)
}

// TrySend is Send that does not wait: when the stream is full it fails with the code
// [yr.StoreFull]. It does wait for the commits of a replicated stream.
func (p *Producer) TrySend(ctx context.Context, element []byte) error {
	return p.send(ctx, element, false)
}

func (p *Producer) send(ctx context.Context, element []byte, wait bool) error {
	n := uint64(len(element))
	if n == 0 || n >= p.max {
		return yr.E("send to stream "+p.stream, yr.ParamInvalid, "an element has 1 to %d bytes, not %d", p.max-1, n)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.awaitCredit(ctx, n, wait); err != nil {
		return err
	}
	if n >= placedFrom {
		return p.place(ctx, element, wait)
	}
	first := len(p.sizes) == 0
	p.sizes = binary.LittleEndian.AppendUint32(p.sizes, uint32(n))
	p.data = append(p.data, element...)
	p.position += n + 4
	switch {
	case len(p.data) >= blockBytes:
		p.pack()
	case !first:
	case time.Since(p.left) > linger:
		p.pack()
	default:
		p.timer.Reset(linger)
	}
	return nil
}

// awaitCredit returns when the producer may send an element of n bytes; mu is held, but not while it waits.
func (p *Producer) awaitCredit(ctx context.Context, n uint64, wait bool) error {
	for p.end == nil && p.position+n+4 > p.limit {
		if err := p.await(ctx, wire.WaitRoom, p.position+n+4, wait); err != nil {
			return err
		}
	}
	return p.end
}

// place writes a large element to shared memory and sends its place. mu is held, except during Alloc and Fill, because
// the goroutine that reads the daemon's response also delivers grants.
func (p *Producer) place(ctx context.Context, element []byte, wait bool) error {
	p.mu.Unlock()
	room, err := p.c.session.Alloc(ctx, uint64(len(element)))
	if err != nil {
		p.mu.Lock()
		return err
	}
	err = room.Fill(element)
	p.mu.Lock()
	if err == nil {
		err = p.awaitCredit(ctx, uint64(len(element)), wait) // Another goroutine may have used the credit meanwhile.
	}
	if err != nil {
		room.Drop()
		return err
	}
	p.pack()
	at := p.position
	p.position += uint64(len(element)) + 4
	p.packed = p.position
	p.c.session.Send(room.Life(), func(dst []byte) []byte { return wire.AppendStreamPlaced(dst, p.number, at, room.Place()) })
	room.Published()
	return nil
}

// late sends what has waited long enough.
func (p *Producer) late() {
	p.mu.Lock()
	p.pack()
	p.mu.Unlock()
}

// pack sends the elements that are in no frame; mu is held.
func (p *Producer) pack() {
	if len(p.sizes) == 0 {
		return
	}
	var head [8]byte
	binary.LittleEndian.PutUint32(head[:], uint32(len(p.sizes)/4)) //nolint:gosec // far below 4 GiB
	binary.LittleEndian.PutUint32(head[4:], uint32(len(p.data)))   //nolint:gosec // the same
	p.c.session.Send(0, func(dst []byte) []byte {
		return wire.AppendStreamSend(slices.Grow(dst, len(p.sizes)+len(p.data)+64), p.number, p.packed, head[:], p.sizes, p.data)
	})
	p.packed = p.position
	p.sizes, p.data = p.sizes[:0], p.data[:0]
	p.left = time.Now()
}

// await asks for room, or for news that all was taken; mu is held, but not meanwhile.
func (p *Producer) await(ctx context.Context, what uint8, position uint64, wait bool) error {
	p.pack()
	p.mu.Unlock()
	defer p.mu.Lock()
	q := wire.Wait{Number: p.number, What: what, Position: position}
	if wait {
		q.Timeout = patience(ctx)
	}
	_, err := p.c.streams.done(ctx, func(dst []byte, corr uint64) []byte { return wire.AppendStreamWait(dst, corr, q) })
	return err
}

// Flush returns when everything that was sent is part of the stream: on disk, if the
// stream is durable.
func (p *Producer) Flush(ctx context.Context) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.end != nil {
		return p.end
	}
	if p.taken >= p.position {
		return nil
	}
	return p.await(ctx, wire.WaitTaken, p.position, true)
}

// Close sends what is left and ends the producer. It may be called again.
func (p *Producer) Close() error {
	p.mu.Lock()
	p.pack()
	over, lost := p.closed, p.end
	p.closed, p.end = true, yr.E("stream "+p.stream, yr.StreamClosed, "the producer is closed")
	p.timer.Stop()
	p.mu.Unlock()
	if over {
		return nil
	}
	_, err := p.c.streams.end(p.number)
	p.mu.Lock()
	defer p.mu.Unlock()
	if err == nil && p.replicated && p.taken < p.position {
		return cmp.Or[error](lost, yr.E("close stream "+p.stream, yr.StreamWorkerLost,
			"the node's daemon was restarted; elements since the last flush may be missing"))
	}
	return err
}

func (p *Producer) granted(taken, limit uint64) {
	p.mu.Lock()
	p.taken, p.limit = max(p.taken, taken), max(p.limit, limit)
	p.mu.Unlock()
}

func (p *Producer) lost(err error) {
	p.mu.Lock()
	if p.end == nil {
		p.end = err
	}
	p.timer.Stop()
	p.mu.Unlock()
}
