package peer

import (
	"crypto/tls"
	"errors"
	"net"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"

	"yr/pkg/checksum"
)

// A transport carries one connection: it is a *net.TCPConn or a MemoryConn.
type transport interface {
	net.Conn
	CloseWrite() error
	SetLinger(seconds int) error
}

// MemoryConn is a connection of a network in memory. It has no file descriptor, so it provides the two
// operations for which a TCP connection needs system calls.
type MemoryConn interface {
	transport
	// Peek waits for the first byte and returns it without consuming it.
	Peek() (byte, error)
	// TryWrite writes as much as it can without blocking.
	TryWrite(b []byte) (int, error)
}

// A socket is a TCP connection that can be written without waiting, inside TLS
// too: TLS records that the kernel does not take at once are kept in a spill, and
// nothing more is encrypted until they are written.
type socket struct {
	net.Conn // what the peer's bytes are read from: TCP, or TLS over it
	tcp      transport
	raw      syscall.RawConn           // nil for a MemoryConn
	low      int64                     // bytes that must have come before a read is woken; of the reading goroutine
	send     func([]byte) (int, error) // of the goroutine that may call try; TLS sends through the spill
	spill    *spill                    // nil unless Conn writes TLS records, or the checksummed blocks of a link
	proved   proved                    // set by the handshake
	chunked  bool                      // bulk answers carry checksums (chunks.go)
}

// plainSocket is a connection without TLS.
func plainSocket(tcp transport) (*socket, error) {
	if memory, ok := tcp.(MemoryConn); ok {
		return &socket{Conn: tcp, tcp: tcp, send: memory.TryWrite}, nil
	}
	raw, err := tcp.(*net.TCPConn).SyscallConn()
	if err != nil {
		return nil, err
	}
	return &socket{Conn: tcp, tcp: tcp, raw: raw, send: newSender(raw).send}, nil
}

// tlsSocket is a connection inside TLS; handshake makes the TLS side of it.
func tlsSocket(tcp transport, begin func(net.Conn) *tls.Conn) (*socket, error) {
	s, err := plainSocket(tcp)
	if err != nil {
		return nil, err
	}
	s.spill = &spill{transport: tcp, send: s.send}
	s.Conn = begin(s.spill)
	return s, nil
}

// addChecksums protects the bytes that follow the handshake of a connection without TLS.
func (s *socket) addChecksums(protocol string) {
	switch protocol {
	case protocolBulk: // blocks would cost a copy at each end
		s.chunked = true
	case protocolLink: // try must write whole blocks without waiting
		s.spill = &spill{transport: s.tcp, send: s.send}
		s.Conn = checksum.NewConn(s.spill)
	default:
		s.Conn = checksum.NewConn(s.tcp)
	}
}

// buffered reports whether try has accepted bytes that the kernel has not taken yet.
func (s *socket) buffered() bool {
	if s.spill == nil {
		return false
	}
	s.spill.mu.Lock()
	defer s.spill.mu.Unlock()
	return len(s.spill.held) > 0
}

// tlsChunk is what is encrypted before the kernel is asked whether it takes it.
const tlsChunk = 64 << 10

// neverWait prepares a socket for try.
func (s *socket) neverWait() {
	if s.spill != nil {
		s.spill.mu.Lock()
		s.spill.eager = true
		s.spill.mu.Unlock()
	}
}

// try writes what can be written without waiting, and says how much that was. One
// goroutine at a time calls it.
//
// hot: once per flush.
func (s *socket) try(b []byte) (int, error) {
	if s.spill == nil {
		return s.send(b)
	}
	if free, err := s.spill.tryFlush(); err != nil || !free {
		return 0, err
	}
	return s.Write(b[:min(len(b), tlsChunk)])
}

// write writes some of b, waiting for the peer if it must.
func (s *socket) write(b []byte) (int, error) {
	if s.spill == nil {
		return s.Write(b)
	}
	if err := s.spill.flush(); err != nil {
		return 0, err
	}
	n, err := s.Write(b[:min(len(b), tlsChunk)])
	if err == nil {
		err = s.spill.flush()
	}
	return n, err
}

// wakeAt makes the kernel wake the reader only when n bytes have come, or the end.
// Inside TLS nobody knows how many bytes that would be, and nothing is changed.
func (s *socket) wakeAt(n int64) error {
	if s.spill != nil || s.raw == nil || s.low == n {
		return nil
	}
	var err error
	cerr := s.raw.Control(func(fd uintptr) {
		err = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVLOWAT, int(n))
	})
	s.low = n
	return errors.Join(cerr, err)
}

// drop ends the connection at once; what the kernel still holds is not sent.
func (s *socket) drop() {
	_ = s.tcp.SetLinger(0)
	_ = s.tcp.Close()
}

// A sender writes without waiting. It keeps what a call of the raw connection
// needs, so that a write allocates nothing; one goroutine at a time uses it.
type sender struct {
	raw syscall.RawConn
	do  func(fd uintptr) bool // attempt, bound once
	b   []byte
	n   int
	err error
}

func newSender(raw syscall.RawConn) *sender {
	s := &sender{raw: raw}
	s.do = s.attempt
	return s
}

// send says how much of b the kernel took.
func (s *sender) send(b []byte) (int, error) {
	s.b, s.n, s.err = b, 0, nil
	err := s.raw.Write(s.do)
	s.b = nil
	if err == nil {
		err = s.err
	}
	return s.n, err
}

// attempt always says that it is done, so the raw connection does not wait.
func (s *sender) attempt(fd uintptr) bool {
	for s.n < len(s.b) {
		k, err := unix.SendmsgN(int(fd), s.b[s.n:], nil, nil, unix.MSG_DONTWAIT|unix.MSG_NOSIGNAL)
		switch {
		case err == nil:
			s.n += k
		case errors.Is(err, unix.EINTR):
		case errors.Is(err, unix.EAGAIN):
			return true
		default:
			s.err = err
			return true
		}
	}
	return true
}

// A spill is what TLS writes into. In eager mode it keeps what the kernel does not
// take; whoever writes next, or flush, sends that first.
type spill struct {
	transport

	mu       sync.Mutex
	send     func([]byte) (int, error)
	eager    bool
	flushing bool // flush has some of it in its hands
	held     []byte
}

// Write implements net.Conn.
func (s *spill) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.eager {
		return s.transport.Write(b)
	}
	n := 0
	if len(s.held) == 0 && !s.flushing {
		var err error
		if n, err = s.send(b); err != nil {
			return n, err
		}
	}
	s.held = append(s.held, b[n:]...)
	return len(b), nil
}

// tryFlush says whether nothing is held any more.
func (s *spill) tryFlush() (bool, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.flushing {
		return false, nil
	}
	if len(s.held) == 0 {
		return true, nil
	}
	n, err := s.send(s.held)
	s.held = s.held[:copy(s.held, s.held[n:])]
	return len(s.held) == 0, err
}

// flush writes everything that is held.
func (s *spill) flush() error {
	for {
		s.mu.Lock()
		b := s.held
		s.held = nil
		s.flushing = len(b) > 0
		s.mu.Unlock()
		if len(b) == 0 {
			return nil
		}
		if _, err := s.transport.Write(b); err != nil {
			return err
		}
	}
}
