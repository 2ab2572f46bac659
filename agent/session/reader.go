package session

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"

	"yr/pkg/descriptors"
	"yr/pkg/socket"
	"yr/pkg/wire"
)

const (
	// busyReads is the number of reads after which a session counts as busy.
	busyReads = 256
	// maxGates bounds the sessions that have a gate, which is one more open file.
	maxGates = 256
	// longRead is the read size above which handling takes longer than waking a thread.
	longRead = 16 << 10
)

var gates atomic.Int32

// gated is the socket of a busy session.
type gated struct {
	*socket.Socket
	counted sync.Once
}

// Close implements Stream.
func (g *gated) Close() error {
	g.counted.Do(func() { gates.Add(-1) })
	return g.Socket.Close()
}

// reader passes a connection's frames to its handler. It is owned by the goroutine of Serve, or by its poll group.
type reader struct {
	conn       *Conn
	handler    Handler
	buf        []byte
	start, end int            // the unhandled part of buf
	err        error          // why it reads no more
	local      *socket.Reader // reads a Unix socket; nil if Stream.Read does
	sock       *gated
	relieved   bool // relieve was called since the last blocking read
	long       bool // the last read reached longRead
	pollState
}

// Throttle has Serve read nothing while the queue is above HighWater. It is called before Serve.
func (c *Conn) Throttle() { c.throttled = true }

// Serve reads until the connection ends and gives the frames to h. It returns
// nil when the peer closed in between two frames.
func (c *Conn) Serve(h Handler) error {
	r := &reader{conn: c, handler: h, buf: make([]byte, readBuffer)}
	if c.raw != nil && !socket.RaceDetector {
		r.local = socket.NewReader(c.raw)
	}
	for reads := 1; r.err == nil; reads++ {
		if reads%busyReads == 0 && r.sock == nil {
			if r.sock = c.busy(); r.sock != nil {
				r.local = r.sock.Reader
			}
		}
		r.read()
		r.handle()
		if c.throttled && r.err == nil {
			c.WaitWritable()
		}
	}
	if errors.Is(r.err, io.EOF) && r.start == r.end {
		return nil
	}
	return r.err
}

// busy gives a local connection the socket of a busy session, if it can have one.
func (c *Conn) busy() *gated {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, polled := c.nc.(*net.UnixConn); !polled || c.unix == nil || c.writing || c.closed {
		return nil
	}
	if gates.Load() >= maxGates || descriptors.Check("session", 2*descriptors.ForWorker) != nil {
		return nil
	}
	s, err := socket.New(c.raw)
	if err != nil {
		return nil
	}
	gates.Add(1)
	_ = c.nc.Close()
	g := &gated{Socket: s}
	c.nc = g
	return g
}

// read returns when there is something for handle, or for Serve to wait for.
//
// hot: once per read.
func (r *reader) read() {
	if r.local == nil {
		r.fill(r.conn.nc.Read)
		return
	}
	if r.sock != nil && r.spin() {
		return
	}
	waited := false
	n := r.fill(func(b []byte) (n int, err error) {
		n, waited, err = r.local.ReadOrWait(b)
		return n, err
	})
	if waited {
		r.relieved = false
	}
	if !waited || n > longRead {
		r.relieve()
	}
}

func (r *reader) fill(read func([]byte) (int, error)) (n int) {
	n, r.err = read(r.buf[r.end:])
	if n > 0 {
		r.end, r.long = r.end+n, n > longRead
	}
	return n
}

// relieve is called before the goroutine stays on its thread for long.
func (r *reader) relieve() {
	if !r.relieved {
		r.relieved = true
		socket.HandOffPoller()
	}
}

// handle gives the handler the frames that are whole.
//
// hot: once per read.
func (r *reader) handle() {
	used, err := completeFrames(r.buf[r.start:r.end])
	if used > 0 {
		if refused := r.handler.Frames(r.buf[r.start : r.start+used]); refused != nil {
			r.err, r.end = refused, r.start
			return
		}
		r.start += used
	}
	switch {
	case err != nil:
		r.err = err
	case r.start == r.end:
		r.start, r.end = 0, 0
		if len(r.buf) > 16*readBuffer { // one large frame should not be kept for ever
			r.buf = make([]byte, readBuffer)
		}
	case len(r.buf)-r.end < readBuffer/2:
		r.growBuffer()
	}
}

// completeFrames measures the frames at the front of b that are complete.
//
// hot: once per frame.
func completeFrames(b []byte) (int, error) {
	used := 0
	for {
		_, _, rest, err := wire.Next(b[used:])
		if err != nil {
			if errors.Is(err, wire.ErrShort) {
				err = nil
			}
			return used, err
		}
		used = len(b) - len(rest)
	}
}

// growBuffer moves the unfinished frame to the front of a buffer that can hold it.
func (r *reader) growBuffer() {
	begun := r.buf[r.start:r.end]
	if len(begun) >= wire.HeaderLen {
		// Next refused lengths above MaxBody already.
		if need := wire.HeaderLen + int(binary.LittleEndian.Uint32(begun)); need > len(r.buf) {
			r.buf = make([]byte, need)
		}
	}
	r.start, r.end = 0, copy(r.buf, begun)
}
