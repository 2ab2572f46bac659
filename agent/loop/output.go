package loop

import (
	"google.golang.org/protobuf/proto"

	"yr/agent/session"
	"yr/pkg/wire"
	"yr/pkg/yr"
)

// maxScratch bounds the encoding buffer that is kept for the next frame.
const maxScratch = 256 << 10

type conn interface {
	Flush()
	WaitWritable()
}

// Link is a connection that takes encoded frames, such as the one to another node.
type Link interface {
	conn
	// Append copies frames to the write queue, and returns the queue's size.
	Append(frames []byte) (queued int)
}

// Output is the sending side of a connection. Frames are queued under the lock and written after it.
type Output struct {
	loop *Loop
	conn conn
	sock *session.Conn // conn, if frames can be encoded straight into its buffer
	link Link          // conn otherwise

	dirty    bool
	closed   bool
	full     bool
	deferred []func()
	freed    []yr.Place
}

// SocketOutput returns the output of an SDK's connection.
func (l *Loop) SocketOutput(c *session.Conn) *Output { return &Output{loop: l, conn: c, sock: c} }

// LinkOutput returns the output of a link.
func (l *Loop) LinkOutput(link Link) *Output { return &Output{loop: l, conn: link, link: link} }

// Queue sends the frames that encode appends. encode is called at once and is not kept, so it costs no allocation.
//
// hot: once per frame sent.
func (o *Output) Queue(encode func(dst []byte) []byte) {
	if o.closed {
		return
	}
	o.MarkDirty()
	queued := o.append(encode)
	if queued <= session.WriteAt {
		return
	}
	o.conn.Flush() // does not block
	if queued > session.HighWater && !o.full {
		o.full = true
		if o.sock != nil {
			o.sock.Go(o.awaitSpace)
		} else {
			go o.awaitSpace() // ends with the link
		}
	}
}

func (o *Output) append(encode func(dst []byte) []byte) (queued int) {
	if o.sock != nil {
		return o.sock.Queue(encode)
	}
	frames := encode(o.loop.scratch[:0])
	if cap(frames) <= maxScratch {
		o.loop.scratch = frames
	}
	return o.link.Append(frames)
}

// Send queues a frame whose body is a message.
func (o *Output) Send(t wire.Type, corr uint64, m proto.Message) {
	o.Queue(func(dst []byte) []byte { return wire.AppendMessage(dst, t, corr, m) })
}

// SendEmpty queues a frame without a body.
func (o *Output) SendEmpty(t wire.Type, corr uint64) {
	o.Queue(func(dst []byte) []byte { return wire.AppendEmpty(dst, t, corr) })
}

// SendIDs queues a frame whose body is a list of IDs.
func (o *Output) SendIDs(t wire.Type, corr uint64, ids ...yr.ID) {
	o.Queue(func(dst []byte) []byte { return wire.AppendIDs(dst, t, corr, ids) })
}

// SendEncoded queues whole frames.
func (o *Output) SendEncoded(frames []byte) {
	o.Queue(func(dst []byte) []byte { return append(dst, frames...) })
}

// Done responds to a request with its status.
func (o *Output) Done(corr uint64, err error) { o.Send(wire.Done, corr, wire.StatusOf(err)) }

// SendFreed lets the process reuse a place in its slab. A critical section sends all such places in one frame.
func (o *Output) SendFreed(p yr.Place) {
	if !o.closed {
		o.freed = append(o.freed, p)
		o.MarkDirty()
	}
}

// MarkDirty has the connection flushed after the critical section.
func (o *Output) MarkDirty() {
	if !o.dirty {
		o.dirty = true
		o.loop.dirty = append(o.loop.dirty, o)
	}
}

func (o *Output) finish() {
	o.dirty = false
	o.QueueFreed()
}

// QueueFreed queues the places of SendFreed now, for a frame that must follow them.
func (o *Output) QueueFreed() {
	if len(o.freed) > 0 {
		o.append(func(dst []byte) []byte { return wire.AppendFreed(dst, o.freed) })
		o.freed = o.freed[:0]
	}
}

// Full reports whether the receiver reads too slowly. Values for it should then wait in WhenWritable.
func (o *Output) Full() bool { return o.full }

// WhenWritable runs send now, or in order when the connection is no longer full.
func (o *Output) WhenWritable(send func()) {
	if o.full {
		o.deferred = append(o.deferred, send)
	} else {
		send()
	}
}

func (o *Output) awaitSpace() {
	o.conn.WaitWritable()
	o.loop.Do(func() {
		deferred := o.deferred
		o.full, o.deferred = false, nil
		for _, send := range deferred {
			o.WhenWritable(send)
		}
	})
}

// Closed reports whether frames are dropped.
func (o *Output) Closed() bool { return o.closed }

// Close drops all later frames, and closes an SDK's connection.
func (o *Output) Close() {
	if !o.closed && o.sock != nil {
		o.sock.Close()
	}
	o.closed = true
}

// Reject is like Close, but first sends the reason.
func (o *Output) Reject(err error) {
	if !o.closed && o.sock != nil {
		o.sock.Last(wire.AppendMessage(nil, wire.Reject, 0, wire.StatusOf(err)))
	}
	o.closed = true
}
