package gateway

import (
	"io"
	"net"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"yr/pkg/descriptors"
	"yr/pkg/socket"
)

// boundedListener accepts at most so many connections at a time; further ones
// wait in the kernel. It notes who is at the other end of each.
type boundedListener struct {
	net.Listener
	slots  chan struct{}
	closed chan struct{}
	once   sync.Once
}

func bound(l net.Listener, connections int) *boundedListener {
	return &boundedListener{Listener: l, slots: make(chan struct{}, connections), closed: make(chan struct{})}
}

// Accept implements net.Listener.
func (l *boundedListener) Accept() (net.Conn, error) {
	if !l.takeSlot() {
		return nil, net.ErrClosed
	}
	descriptors.Reclaim(descriptors.ForWorker)
	c, err := l.Listener.Accept()
	if err != nil {
		<-l.slots
		return nil, err
	}
	counted := &countedConn{Conn: c, stream: socket.WithRawCalls(c), descriptor: l.register(c)}
	counted.release = sync.OnceFunc(func() {
		counted.descriptor.Remove()
		<-l.slots
	})
	counted.uid, counted.hasUID = peerUID(c)
	return counted, nil
}

// Close implements net.Listener.
func (l *boundedListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return l.Listener.Close()
}

type countedConn struct {
	net.Conn
	stream     io.ReadWriter // Conn, with cheaper system calls
	descriptor *descriptors.Client

	release func()
	uid     uint32 // of the peer's process
	hasUID  bool   // false on TCP
	nonce   []byte // what the next proof on this connection must answer; of the goroutine that serves it

	asked, own bool // what ofOwnUser has found; likewise
}

// ofOwnUser reports whether the daemon's user or root has the other end of a TCP connection.
func (c *countedConn) ofOwnUser() bool {
	if !c.asked {
		uid, ok := socketOwner(c)
		c.asked, c.own = true, ok && (uid == 0 || int(uid) == os.Geteuid())
	}
	return c.own
}

// Read implements net.Conn.
func (c *countedConn) Read(b []byte) (int, error) { return c.stream.Read(b) }

// Write implements net.Conn.
func (c *countedConn) Write(b []byte) (int, error) { return c.stream.Write(b) }

// Close implements net.Conn.
func (c *countedConn) Close() error {
	err := c.Conn.Close()
	c.release()
	return err
}

// peerUID asks the kernel which user made a Unix connection.
func peerUID(c net.Conn) (uid uint32, ok bool) {
	u, ok := c.(*net.UnixConn)
	if !ok {
		return 0, false
	}
	raw, err := u.SyscallConn()
	if err != nil {
		return 0, false
	}
	var cred *unix.Ucred
	var credErr error
	err = raw.Control(func(fd uintptr) {
		cred, credErr = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED)
	})
	if err != nil || credErr != nil {
		return 0, false
	}
	return cred.Uid, true
}

// handedListener accepts connections that somebody else has accepted before.
type handedListener struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func newHandedListener() *handedListener {
	return &handedListener{conns: make(chan net.Conn), closed: make(chan struct{})}
}

// hand gives a connection to whoever accepts; nobody does after Close.
func (l *handedListener) hand(c net.Conn) {
	_ = c.SetDeadline(time.Time{})
	select {
	case l.conns <- c:
	case <-l.closed:
		_ = c.Close()
	}
}

// Accept implements net.Listener.
func (l *handedListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (l *handedListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

// Addr implements net.Listener.
func (l *handedListener) Addr() net.Addr { return &net.UnixAddr{Name: "drivers", Net: "unix"} }
