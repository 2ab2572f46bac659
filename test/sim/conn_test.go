package sim

// One TCP connection: ordered bytes with latency, held back by partitions and pauses, and ended by FIN or RST.

import (
	"bytes"
	"io"
	"net"
	"os"
	"syscall"
	"time"

	"yr/pkg/peer"
)

const (
	keepAlive         = 15 * time.Second // Go's default: after it, an idle peer learns that a machine has restarted
	maxRetransmitWait = 3 * time.Second
)

// conn is one end of a connection. Writes never block; one goroutine at a time reads.
type conn struct {
	net   *network
	owner *process
	peer  *conn
	local net.Addr

	inbox    []segment // sent by the peer and not read yet
	cutSince time.Time // of the path from the peer; zero while it is open
	closed   bool
	abort    bool // Close sends RST

	readDeadline, writeDeadline time.Time
	reading                     bool
	wakeUp                      *time.Timer   // of the reader
	ready                       chan struct{} // wakes the reader at once: a timer would wait until all goroutines are blocked
}

var _ peer.MemoryConn = (*conn)(nil)

// segment is data, or with err the end of the connection.
type segment struct {
	data []byte
	err  error
	due  time.Time
}

// connect makes both ends. The network's lock is held.
func connect(client, server *process) (_, _ *conn) {
	end := func(p *process) *conn {
		c := &conn{net: p.net, owner: p, local: &net.TCPAddr{IP: p.ip.AsSlice()}, wakeUp: time.NewTimer(time.Hour), ready: make(chan struct{}, 1)}
		c.wakeUp.Stop()
		p.net.conns[c] = struct{}{}
		return c
	}
	a, b := end(client), end(server)
	a.peer, b.peer = b, a
	return a, b
}

func (c *conn) Read(b []byte) (int, error) { return c.read(b, true) }

func (c *conn) Peek() (byte, error) {
	var b [1]byte
	_, err := c.read(b[:], false)
	return b[0], err
}

func (c *conn) read(b []byte, consume bool) (n int, err error) {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	for !c.wakesNow() {
		c.reading = true
		c.arm()
		c.net.mu.Unlock()
		select {
		case <-c.wakeUp.C:
		case <-c.ready:
		}
		c.net.mu.Lock()
		c.reading = false
	}
	if err := c.usable("read", c.readDeadline); err != nil {
		return 0, err
	}
	if first := c.inbox[0]; first.err != nil || !consume {
		return copy(b, first.data), first.err
	}
	for now := time.Now(); n < len(b) && len(c.inbox) > 0 && c.inbox[0].err == nil && !c.inbox[0].due.After(now); {
		first := &c.inbox[0]
		copied := copy(b[n:], first.data)
		n, first.data = n+copied, first.data[copied:]
		if len(first.data) == 0 {
			c.inbox = c.inbox[1:]
		}
	}
	return n, nil
}

// wakeTime is when a read returns unless something changes; zero: never.
func (c *conn) wakeTime() time.Time {
	switch {
	case c.closed:
		return time.Now()
	case len(c.inbox) == 0, !c.cutSince.IsZero(), c.owner.paused, c.peer.owner.paused:
		return c.readDeadline
	case c.readDeadline.IsZero() || c.inbox[0].due.Before(c.readDeadline):
		return c.inbox[0].due
	}
	return c.readDeadline
}

func (c *conn) wakesNow() bool {
	at := c.wakeTime()
	return !at.IsZero() && !at.After(time.Now())
}

// arm sets the timer of a waiting reader.
func (c *conn) arm() {
	if !c.reading {
		return
	}
	switch at := c.wakeTime(); {
	case at.IsZero():
		c.wakeUp.Stop()
	case !at.After(time.Now()):
		signal(c.ready)
	default:
		c.wakeUp.Reset(time.Until(at))
	}
}

// pathChanged notes a partition or its end. TCP backs off, so the longer a path was cut, the later data flows again.
func (c *conn) pathChanged() {
	open := c.peer.owner.reaches(c.owner.machine)
	switch {
	case !open && c.cutSince.IsZero():
		c.cutSince = time.Now()
	case open && !c.cutSince.IsZero():
		resent := time.Now().Add(c.net.random.between(0, min(time.Since(c.cutSince)/2, maxRetransmitWait)))
		if len(c.inbox) > 0 && c.inbox[0].due.Before(resent) {
			c.inbox[0].due = resent
		}
		c.cutSince = time.Time{}
	}
	c.arm()
}

func (c *conn) usable(op string, deadline time.Time) error {
	switch {
	case c.closed || c.owner.ended():
		return &net.OpError{Op: op, Net: "tcp", Err: net.ErrClosed}
	case !deadline.IsZero() && !deadline.After(time.Now()):
		return &net.OpError{Op: op, Net: "tcp", Err: os.ErrDeadlineExceeded}
	}
	return nil
}

func (c *conn) Write(b []byte) (int, error) {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	if err := c.usable("write", c.writeDeadline); err != nil {
		return 0, err
	}
	c.net.sent += len(b)
	switch {
	case len(b) == 0 && c.peer.closed && c.peer.owner.machine == c.owner.machine: // as on a Unix socket
		return 0, &net.OpError{Op: "write", Net: "unix", Err: syscall.EPIPE}
	case len(b) == 0:
	case c.net.slowLinks.Load() && !c.peer.closed && bytes.Contains(b, []byte("link")):
		c.send(segment{data: bytes.Clone(b), due: time.Now().Add(650 * time.Millisecond)})
	case !c.peer.closed:
		c.send(segment{data: bytes.Clone(b)})
	case c.wakesNow() && len(c.inbox) > 0 && c.inbox[0].err != nil:
		return 0, &net.OpError{Op: "write", Net: "tcp", Err: syscall.EPIPE}
	case len(c.inbox) > 0: // the peer's kernel answers with RST before any keep-alive probe
		last := &c.inbox[len(c.inbox)-1]
		if answered := time.Now().Add(2 * c.owner.latency(c.peer.owner.machine)); answered.Before(last.due) {
			last.due = answered
			c.arm()
		}
	}
	return len(b), nil
}

func (c *conn) TryWrite(b []byte) (int, error) { return c.Write(b) }

func (c *conn) send(s segment) {
	if s.due.IsZero() {
		s.due = time.Now().Add(c.owner.latency(c.peer.owner.machine))
	}
	if !c.peer.closed {
		c.peer.inbox = append(c.peer.inbox, s)
		c.peer.arm()
	}
}

func (c *conn) Close() error {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	c.close()
	return nil
}

func (c *conn) close() {
	if c.closed {
		return
	}
	c.closed, c.inbox = true, nil
	delete(c.net.conns, c)
	c.arm()
	reset := &net.OpError{Op: "read", Net: "tcp", Err: syscall.ECONNRESET}
	switch {
	case c.owner.off: // nothing is sent again, not even FIN
		c.peer.inbox = nil
		c.send(segment{err: reset, due: time.Now().Add(keepAlive)})
	case c.abort:
		c.peer.inbox = nil
		c.send(segment{err: reset})
	default:
		c.send(segment{err: io.EOF})
	}
}

func (c *conn) CloseWrite() error {
	return c.set(func() { c.send(segment{err: io.EOF}) })
}

func (c *conn) SetLinger(seconds int) error { return c.set(func() { c.abort = seconds == 0 }) }

func (c *conn) SetDeadline(t time.Time) error {
	return c.set(func() { c.readDeadline, c.writeDeadline = t, t })
}

func (c *conn) SetReadDeadline(t time.Time) error  { return c.set(func() { c.readDeadline = t }) }
func (c *conn) SetWriteDeadline(t time.Time) error { return c.set(func() { c.writeDeadline = t }) }

func (c *conn) set(f func()) error {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	f()
	c.arm()
	return nil
}

func (c *conn) LocalAddr() net.Addr  { return c.local }
func (c *conn) RemoteAddr() net.Addr { return c.peer.local }
