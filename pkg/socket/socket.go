// Package socket is a Unix socket whose reader may spin: look for an answer for a moment, since waking a core takes longer than most answers.
//
// Go's poller watches a socket for reading and writing at all times. So it wakes a thread whenever the peer has read
// what was written, and whenever bytes come that a reader is just looking for. A Socket leaves that poller. In its
// place the poller gets a gate: an epoll that tells of bytes to read only, and of nothing while somebody spins.
package socket

import (
	"errors"
	"io"
	"os"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Socket is a connection that takes two open files. One goroutine at a time reads it, and one writes it.
type Socket struct {
	file, gate   *os.File
	raw, rawGate syscall.RawConn
	closed       sync.Once
}

// New makes a second descriptor of a connection. The caller closes the first.
func New(conn syscall.RawConn) (*Socket, error) {
	fd, err := duplicate(conn)
	if err != nil {
		return nil, err
	}
	gate, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		_ = unix.Close(fd)
		return nil, err
	}
	// os gives the poller the files that do not block at this moment.
	err = errors.Join(unix.EpollCtl(gate, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: unix.EPOLLIN}), unix.SetNonblock(gate, true), unix.SetNonblock(fd, false))
	s := &Socket{file: os.NewFile(uintptr(fd), "session"), gate: os.NewFile(uintptr(gate), "gate")}
	s.raw, _ = s.file.SyscallConn() // fails for nil only
	s.rawGate, _ = s.gate.SyscallConn()
	if err = errors.Join(err, unix.SetNonblock(fd, true), s.gate.SetDeadline(time.Time{})); err != nil { // which fails without the poller
		return nil, errors.Join(err, s.file.Close(), s.gate.Close())
	}
	return s, nil
}

func duplicate(conn syscall.RawConn) (fd int, err error) {
	closed := conn.Control(func(of uintptr) { fd, err = unix.FcntlInt(of, unix.F_DUPFD_CLOEXEC, 0) })
	return fd, errors.Join(closed, err)
}

// Read sleeps until there are bytes.
func (s *Socket) Read(b []byte) (n int, err error) {
	closed := s.rawGate.Read(func(uintptr) bool {
		n, err = s.TryRead(b)
		return n > 0 || err != nil
	})
	if closed != nil {
		return 0, closed
	}
	return n, err
}

// TryRead is Read that returns 0 and no error when nothing has come.
//
// hot: once per look.
func (s *Socket) TryRead(b []byte) (int, error) { return s.receive(b, 0) }

// Wait sleeps until TryRead has something to say. It may be called while another goroutine reads.
func (s *Socket) Wait() {
	_ = s.rawGate.Read(func(uintptr) bool { return s.readable() }) // TryRead tells what is wrong
}

func (s *Socket) readable() bool {
	var b [1]byte
	n, err := s.receive(b[:], unix.MSG_PEEK)
	return n > 0 || err != nil
}

func (s *Socket) receive(b []byte, flags uintptr) (n int, err error) {
	var errno syscall.Errno
	err = s.raw.Control(func(fd uintptr) { n, errno = transfer(unix.SYS_RECVFROM, fd, b, flags) })
	switch {
	case err != nil || n > 0 || errno == unix.EAGAIN:
		return n, err
	case errno != 0:
		return 0, os.NewSyscallError("read", errno)
	}
	return 0, io.EOF
}

// Mute keeps bytes that come from waking anybody, until Unmute.
func (s *Socket) Mute() { s.watch(unix.EPOLL_CTL_MOD, 0) }

// Unmute has bytes that come from now on wake who sleeps in Read or Wait.
func (s *Socket) Unmute() { s.watch(unix.EPOLL_CTL_MOD, unix.EPOLLIN) }

// Rouse wakes who sleeps for bytes that came before Unmute. The gate tells of those only if the socket is new to it.
func (s *Socket) Rouse() {
	if s.readable() {
		s.watch(unix.EPOLL_CTL_DEL, 0)
		s.watch(unix.EPOLL_CTL_ADD, unix.EPOLLIN)
	}
}

// watch changes what the gate tells of. If that fails the socket is closed, so that nobody sleeps for ever.
func (s *Socket) watch(op uintptr, events uint32) {
	var errno syscall.Errno
	_ = s.rawGate.Control(func(gate uintptr) {
		_ = s.raw.Control(func(fd uintptr) {
			event := unix.EpollEvent{Events: events}
			_, _, errno = unix.RawSyscall6(unix.SYS_EPOLL_CTL, gate, op, fd, uintptr(unsafe.Pointer(&event)), 0, 0)
		})
	})
	if errno != 0 {
		_ = s.Close()
	}
}

// transfer receives or sends without waiting. The runtime is not told of that: it would wake its monitor for each.
func transfer(call, fd uintptr, b []byte, flags uintptr) (int, syscall.Errno) {
	n, _, errno := unix.RawSyscall6(call, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)), flags|unix.MSG_DONTWAIT, 0, 0)
	if errno != 0 {
		return 0, errno
	}
	return int(n), 0
}

// Write waits for room, with a descriptor that the poller has meanwhile.
func (s *Socket) Write(b []byte) (n int, err error) {
	fd, err := duplicate(s.raw)
	for errors.Is(err, unix.EMFILE) {
		time.Sleep(10 * time.Millisecond)
		var k int
		k, err = s.TryWrite(b[n:])
		if n += k; err != nil || n == len(b) {
			return n, err
		}
		fd, err = duplicate(s.raw)
	}
	if err != nil {
		return n, err
	}
	polled := os.NewFile(uintptr(fd), "session")
	defer polled.Close()
	k, err := polled.Write(b[n:])
	return n + k, err
}

// TryWrite writes without waiting and says how much the socket took.
func (s *Socket) TryWrite(b []byte) (int, error) { return TryWrite(s.raw, b) }

// TryWrite writes to any socket without waiting and says how much the socket took.
//
// hot: once per write.
func TryWrite(conn syscall.RawConn, b []byte) (n int, err error) {
	var errno syscall.Errno
	err = conn.Control(func(fd uintptr) {
		for n < len(b) && errno == 0 {
			var k int
			k, errno = transfer(unix.SYS_SENDTO, fd, b[n:], unix.MSG_NOSIGNAL)
			n += k
		}
	})
	if errno != 0 && errno != unix.EAGAIN {
		err = errno
	}
	return n, err
}

// SetWriteDeadline closes the socket at t, unless somebody did before. It is for last words.
func (s *Socket) SetWriteDeadline(t time.Time) error {
	time.AfterFunc(time.Until(t), func() { _ = s.Close() })
	return nil
}

// Close has the reader and the writer return.
func (s *Socket) Close() (err error) {
	s.closed.Do(func() {
		_ = s.raw.Control(func(fd uintptr) { _ = unix.Shutdown(int(fd), unix.SHUT_RDWR) }) // for the writer's descriptor
		err = errors.Join(s.file.Close(), s.gate.Close())
	})
	return err
}
