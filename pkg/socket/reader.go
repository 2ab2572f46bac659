package socket

import "syscall"

// Reader reads a socket for one goroutine at a time. Unlike net.Conn, it does not wake the runtime's monitor thread,
// which costs an otherwise idle process more than the read. A caller that stays busy afterwards calls HandOffPoller.
type Reader struct {
	socket  syscall.RawConn
	watched syscall.RawConn // what Go's poller reports as readable when the socket is

	// The argument and the results of ReadOrWait. A closure would allocate them for each read.
	b           []byte
	n, attempts int
	err         error
	attempt     func(uintptr) bool // tryRead, bound once
}

// NewReader returns the reader of a socket that Go's poller watches.
func NewReader(conn syscall.RawConn) *Reader { return newReader(conn, conn) }

func newReader(socket, watched syscall.RawConn) *Reader {
	r := &Reader{socket: socket, watched: watched}
	r.attempt = r.tryRead
	return r
}

// ReadOrWait blocks until data arrives, and also reports whether it had to wait.
//
// hot: once per read.
func (r *Reader) ReadOrWait(b []byte) (n int, waited bool, err error) {
	r.b, r.attempts = b, 0
	closed := r.watched.Read(r.attempt)
	r.b = nil
	if closed != nil {
		return 0, true, closed
	}
	return r.n, r.attempts > 1, r.err
}

func (r *Reader) tryRead(uintptr) (done bool) {
	r.attempts++
	r.n, r.err = receive(r.socket, r.b, 0)
	return r.n > 0 || r.err != nil
}
