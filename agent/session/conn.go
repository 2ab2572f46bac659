// Package session is one SDK connection: bytes in, whole frames out to a
// handler; frames from anyone queued and written together.
//
// It knows frames, not what they mean. Two rules keep the node alive whatever a
// client does: nobody who queues a frame ever waits for this socket (what it does
// not take at once is written by a goroutine of its own), and a reader hands over
// every whole frame that it has in one go, so that the handler takes its lock
// once for hundreds of them.
package session

import (
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"yr/pkg/socket"
	"yr/pkg/wire"
	"yr/pkg/yr"
)

const (
	// readBuffer is what one read may bring: 64 KiB hold some 600 calls, a
	// fraction of a millisecond of work under the handler's lock.
	readBuffer = 64 << 10
	// keepBuffer is the largest write buffer that a connection keeps between writes.
	keepBuffer = 512 << 10
	// WriteAt is how much is worth a write before a turn is over.
	WriteAt = 256 << 10
	// lastWords is how long a peer that does not read may take for its last frames.
	lastWords = time.Second
	// HighWater is the queue above which a connection says that it is full.
	HighWater = 4 << 20
)

// Handler receives what a connection reads.
type Handler interface {
	// Frames is given one or more whole frames, by one goroutine at a time, which may read for other
	// local connections too: so it waits for no peer. The bytes are good until it returns. An error ends the connection.
	Frames(frames []byte) error
}

// Stream is what a connection from another machine stands on: agent/line.
type Stream interface {
	io.ReadWriteCloser
	// SetWriteDeadline bounds the last words: after t nothing is written any more.
	SetWriteDeadline(t time.Time) error
}

// tryer is a Stream that can be written without waiting.
type tryer interface {
	TryWrite(b []byte) (n int, err error)
}

// Conn is one connection. Queue, Flush and Close may be called by anybody.
type Conn struct {
	nc   Stream          // changed by the reader, under mu and while nobody writes; see busy
	unix *net.UnixConn   // nc until Serve, of a process on this machine; else nil
	raw  syscall.RawConn // of unix
	try  tryer           // nc, if that is a connection in memory; else nil

	within    bool // the program is part of the daemon, and ends with it
	throttled bool // set before Serve

	mu      sync.Mutex
	drained sync.Cond
	out     []byte // frames not written yet
	spare   []byte // the other buffer, empty
	rest    int    // bytes in the hands of the writing goroutine
	writing bool   // somebody writes; whoever queues need not
	closed  bool

	wg sync.WaitGroup // goroutines that work for this connection; begun while it is open
}

// New wraps an accepted connection of a program on this machine: a Unix socket, or a connection in memory
// that has the method TryWrite.
func New(conn net.Conn) (*Conn, error) {
	if try, ok := conn.(tryer); ok {
		c := Remote(conn)
		c.try = try
		return c, nil
	}
	nc := conn.(*net.UnixConn)
	raw, err := nc.SyscallConn()
	if err != nil {
		return nil, err
	}
	c := Remote(nc)
	c.unix, c.raw = nc, raw
	_ = nc.SetWriteBuffer(WriteAt) // the kernel doubles it; with less, such a write needs a goroutine to finish it
	return c, nil
}

// Remote wraps the stream of a program on another machine. Nothing is known of its process, no
// descriptors come with its frames, and all that is written is written by the connection's own goroutine.
func Remote(s Stream) *Conn {
	c := &Conn{nc: s}
	c.drained.L = &c.mu
	return c
}

// Within wraps the connection of a program in this process, which maps shared memory as others do.
func Within(end *End) *Conn {
	c := Remote(end)
	c.try, c.within = end, true
	return c
}

// IsWithin says whether the program at the other end runs in this process.
func (c *Conn) IsWithin() bool { return c.within }

// IsRemote says whether the program at the other end runs on another machine.
func (c *Conn) IsRemote() bool { return c.unix == nil && c.try == nil }

// Local says whether the process at the other end runs on this machine.
func (c *Conn) Local() bool { return c.unix != nil }

// Unix is the socket of a local connection, for another protocol that follows the first frame.
func (c *Conn) Unix() *net.UnixConn { return c.unix }

// Peer is who stands at the other end, as the kernel says. The connection is local.
func (c *Conn) Peer() (pid int, uid uint32, err error) {
	var cred *unix.Ucred
	cerr := c.raw.Control(func(fd uintptr) {
		cred, err = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED)
	})
	if err = errors.Join(cerr, err); err != nil {
		return 0, 0, err
	}
	return int(cred.Pid), cred.Uid, nil
}

// ReadFirst reads the opening frame, and the descriptor that came with it (-1
// if none did). It is called once, before Serve.
func (c *Conn) ReadFirst() (h wire.Header, body []byte, fd int, err error) {
	fd = -1
	var buf []byte
	chunk := make([]byte, 4096)
	oob := make([]byte, unix.CmsgSpace(4))
	for {
		h, body, rest, nerr := wire.Next(buf)
		if nerr == nil {
			if len(rest) > 0 {
				return h, nil, fd, yr.E("hello", yr.FrameMalformed, "%d bytes follow the opening frame; a client waits for the answer before it goes on", len(rest))
			}
			return h, body, fd, nil
		}
		if !errors.Is(nerr, wire.ErrShort) {
			return h, nil, fd, nerr
		}
		var n, oobn int
		var rerr error
		if c.unix == nil {
			n, rerr = c.nc.Read(chunk)
		} else {
			n, oobn, _, _, rerr = c.unix.ReadMsgUnix(chunk, oob)
		}
		if oobn > 0 {
			fd = firstDescriptor(fd, oob[:oobn])
		}
		if rerr != nil {
			return h, nil, fd, rerr
		}
		if n == 0 {
			return h, nil, fd, io.EOF
		}
		buf = append(buf, chunk[:n]...)
	}
}

// HungUp reports whether a process on this machine has closed its end. It is called before Serve.
func (c *Conn) HungUp() bool {
	if c.IsRemote() || c.within {
		return false
	}
	_, err := c.nc.Write(nil) // a Unix socket refuses even an empty write then
	return err != nil
}

// firstDescriptor returns fd, or if it is -1 the first descriptor of a control
// message, and closes the others.
func firstDescriptor(fd int, oob []byte) int {
	messages, err := unix.ParseSocketControlMessage(oob)
	if err != nil {
		return fd
	}
	for i := range messages {
		fds, err := unix.ParseUnixRights(&messages[i])
		if err != nil {
			continue
		}
		for _, f := range fds {
			if fd < 0 {
				fd = f
				unix.CloseOnExec(fd)
				continue
			}
			_ = unix.Close(f)
		}
	}
	return fd
}

// Queue lets add append frames to what will be written, and returns the bytes
// that wait. It never waits itself; Flush starts the writing.
//
// hot: once per frame.
func (c *Conn) Queue(add func(dst []byte) []byte) (queued int) {
	c.mu.Lock()
	if !c.closed {
		// append grows a large slice by a quarter: an answer of some MB would be copied a dozen times.
		if n := len(c.out); n >= WriteAt && cap(c.out)-n < readBuffer+wire.HeaderLen {
			small := c.out
			c.out = grow(small)
			c.give(small)
		}
		c.out = add(c.out)
	}
	queued = len(c.out) + c.rest
	c.mu.Unlock()
	return queued
}

// Flush writes what is queued as far as the socket takes it at once; the
// remainder is written by a goroutine. It never waits.
func (c *Conn) Flush() {
	c.mu.Lock()
	if c.writing || len(c.out) == 0 || c.closed {
		c.mu.Unlock()
		return
	}
	c.writing = true
	for len(c.out) > 0 && !c.closed {
		batch := c.take()
		c.mu.Unlock()
		n, err := c.tryWrite(batch)
		c.mu.Lock()
		if err != nil {
			c.fail()
			break
		}
		if n < len(batch) && !c.closed {
			c.rest = len(batch) - n
			c.wg.Go(func() { c.drain(batch, n) })
			c.mu.Unlock()
			return
		}
		c.give(batch)
	}
	c.writing = false
	c.drained.Broadcast() // Last may wait for this
	c.mu.Unlock()
}

// Send writes one frame behind those that are queued, and waits until it is written. It is for
// large frames, which are not copied into the queue and stay the caller's.
func (c *Conn) Send(frame []byte) {
	c.Flush()
	c.mu.Lock()
	for c.writing && !c.closed {
		c.drained.Wait()
	}
	if c.closed {
		c.mu.Unlock()
		return
	}
	c.writing = true
	c.rest = len(frame)
	c.mu.Unlock()
	_, err := c.nc.Write(frame)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rest = 0
	if err != nil {
		c.fail()
	}
	if len(c.out) > 0 && !c.closed { // queued meanwhile
		batch := c.take()
		c.rest = len(batch)
		c.wg.Go(func() { c.drain(batch, 0) })
		return
	}
	c.writing = false
	c.drained.Broadcast()
}

// drain finishes a write that the socket did not take at once. It owns
// c.writing until everything queued meanwhile is written too.
func (c *Conn) drain(batch []byte, from int) {
	for {
		_, err := c.nc.Write(batch[from:])
		c.mu.Lock()
		c.rest = 0
		if err != nil {
			c.fail()
		}
		c.give(batch)
		if len(c.out) == 0 || c.closed {
			c.writing = false
			c.drained.Broadcast()
			c.mu.Unlock()
			return
		}
		batch, from = c.take(), 0
		c.rest = len(batch)
		if len(c.out)+c.rest <= HighWater {
			c.drained.Broadcast()
		}
		c.mu.Unlock()
	}
}

// take and give swap the two buffers; mu is held.
func (c *Conn) take() []byte {
	batch := c.out
	c.out, c.spare = c.spare[:0], nil
	return batch
}

func (c *Conn) give(batch []byte) {
	switch {
	case cap(batch) > HighWater:
	case cap(batch) > keepBuffer:
		large := batch[:0]
		largeBuffers.Put(&large)
	case c.spare == nil:
		c.spare = batch[:0]
	}
}

// largeBuffers has the write buffers that are too large for a connection to keep. A driver that reads its results
// only after many calls needs one for each batch.
var largeBuffers sync.Pool

// grow returns a buffer with the same content and room for as much again.
func grow(b []byte) []byte {
	if large, ok := largeBuffers.Get().(*[]byte); ok && cap(*large) >= 2*len(b) {
		return append(*large, b...)
	}
	return slices.Grow(b, len(b))
}

// tryWrite writes without waiting and says how much the socket took.
func (c *Conn) tryWrite(b []byte) (n int, err error) {
	if c.try != nil {
		handedOver.Add(1)
		return c.try.TryWrite(b)
	}
	if s, ok := c.nc.(*gated); ok {
		return s.TryWrite(b)
	}
	if c.raw == nil {
		return 0, nil
	}
	return socket.TryWrite(c.raw, b)
}

func (c *Conn) full() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.out)+c.rest > HighWater
}

// WaitWritable waits until the queue is below HighWater or the connection has ended.
func (c *Conn) WaitWritable() {
	c.mu.Lock()
	for len(c.out)+c.rest > HighWater && !c.closed {
		c.drained.Wait()
	}
	c.mu.Unlock()
}

// SendDescriptor writes one frame with a descriptor attached, waiting if it must.
// It is for short-lived, local connections that carry nothing else.
func (c *Conn) SendDescriptor(frame []byte, fd int) error {
	_, _, err := c.unix.WriteMsgUnix(frame, unix.UnixRights(fd), nil)
	return err
}

// Go runs f in a goroutine that Wait waits for. f must return when the connection
// ends. On a connection that has ended it does nothing.
func (c *Conn) Go(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.closed {
		c.wg.Go(f)
	}
}

// Wait returns when the connection has ended and nothing works for it any more.
func (c *Conn) Wait() {
	c.mu.Lock()
	for !c.closed {
		c.drained.Wait()
	}
	c.mu.Unlock()
	c.wg.Wait()
}

// Last queues frames and closes once everything is written, or after lastWords.
// It does not wait.
func (c *Conn) Last(frames []byte) {
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return
	}
	c.out = append(c.out, frames...)
	c.mu.Unlock()
	c.Flush()
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.writing {
		c.fail()
	}
	if c.closed {
		return
	}
	// The peer is not reading: give it a little time, then close all the same.
	_ = c.nc.SetWriteDeadline(time.Now().Add(lastWords))
	c.wg.Go(func() {
		c.mu.Lock()
		for c.writing && !c.closed {
			c.drained.Wait()
		}
		c.fail()
		c.mu.Unlock()
	})
}

// Close ends the connection; readers and writers return.
func (c *Conn) Close() {
	c.mu.Lock()
	c.fail()
	c.mu.Unlock()
}

// fail marks the connection dead; mu is held.
func (c *Conn) fail() {
	if c.closed {
		return
	}
	c.closed = true
	c.out, c.spare = nil, nil
	c.drained.Broadcast()
	_ = c.nc.Close()
}
