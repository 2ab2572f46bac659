package socket

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// maxRawBytes is the most that one raw system call copies, because the runtime cannot stop a thread during that call.
const maxRawBytes = 64 << 10

// rawConn is the result of WithRawCalls.
type rawConn struct {
	net.Conn
	raw syscall.RawConn
}

// WithRawCalls returns a connection that makes small reads and writes with raw system calls. Deadlines and errors are
// those of package net. A connection that is not a plain TCP or Unix stream is returned unchanged.
//
// An ordinary system call wakes the runtime's monitor thread, which then runs every 20 µs until the process is idle.
// That costs several context switches for each request in a server that is idle between requests.
func WithRawCalls(c net.Conn) net.Conn {
	if RaceDetector { // it learns only from ordinary calls that a write happens before its read
		return c
	}
	switch c.(type) {
	case *net.TCPConn, *net.UnixConn:
		if raw, err := c.(syscall.Conn).SyscallConn(); err == nil {
			return &rawConn{Conn: c, raw: raw}
		}
	}
	return c
}

// Read implements net.Conn.
//
// hot: once per read.
func (c *rawConn) Read(b []byte) (int, error) {
	if len(b) == 0 || len(b) > maxRawBytes {
		return c.Conn.Read(b)
	}
	t := transfers.Get().(*pendingTransfer)
	t.b = b
	n, err := c.finish("read", t, c.raw.Read(t.read))
	if n == 0 && err == nil {
		return 0, io.EOF
	}
	return n, err
}

// Write implements net.Conn.
//
// hot: once per write.
func (c *rawConn) Write(b []byte) (int, error) {
	if len(b) > maxRawBytes {
		return c.Conn.Write(b)
	}
	t := transfers.Get().(*pendingTransfer)
	t.b = b
	return c.finish("write", t, c.raw.Write(t.write))
}

// finish returns the result of a transfer, and puts the transfer back into its pool.
func (c *rawConn) finish(op string, t *pendingTransfer, waitErr error) (int, error) {
	n, errno := t.n, t.errno
	t.b, t.n, t.errno = nil, 0, 0
	transfers.Put(t)
	if errno != 0 {
		local, cause := c.LocalAddr(), os.NewSyscallError(op, errno)
		return n, &net.OpError{Op: op, Net: local.Network(), Source: local, Addr: c.RemoteAddr(), Err: cause}
	}
	if failed, ok := errors.AsType[*net.OpError](waitErr); ok {
		failed.Op = op // net/http looks for "read"
	}
	return n, waitErr
}

// pendingTransfer has the argument and the results of a read or a write. A closure would allocate them for each call.
type pendingTransfer struct {
	b           []byte
	n           int // bytes done
	errno       syscall.Errno
	read, write func(fd uintptr) (done bool)
}

var transfers = sync.Pool{New: func() any {
	t := &pendingTransfer{}
	t.read = func(fd uintptr) bool { return t.attempt(unix.SYS_RECVFROM, fd, 0) }
	t.write = func(fd uintptr) bool {
		for t.n < len(t.b) && t.errno == 0 {
			if !t.attempt(unix.SYS_SENDTO, fd, unix.MSG_NOSIGNAL) {
				return false
			}
		}
		return true
	}
	return t
}}

// attempt makes one system call, and reports false if the socket is not ready. The call never blocks, so no signal
// interrupts it.
func (t *pendingTransfer) attempt(number, fd, flags uintptr) bool {
	rest := t.b[t.n:]
	n, _, errno := unix.RawSyscall6(
		number, fd, uintptr(unsafe.Pointer(&rest[0])), uintptr(len(rest)), flags|unix.MSG_DONTWAIT, 0, 0)
	switch errno {
	case unix.EAGAIN:
		return false
	case 0:
		t.n += int(n)
	default:
		t.errno = errno
	}
	return true
}
