// Package socket is a Unix socket whose reader may spin briefly, because waking a core takes longer than most responses.
//
// Go's poller always watches a socket for both reading and writing. It therefore wakes a thread whenever the peer has read
// data, and whenever data arrives for a reader that is already spinning. A Socket is not registered with that poller. Instead,
// the poller watches an epoll descriptor that reports only readable data, and reports nothing while a reader spins.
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

// Socket is a connection that uses two file descriptors. It supports one reader and one writer at a time.
type Socket struct {
	*Reader
	file, epoll   *os.File
	raw, rawEpoll syscall.RawConn
	closed        sync.Once
}

// New duplicates the descriptor of a connection. The caller closes the original.
func New(conn syscall.RawConn) (*Socket, error) {
	fd, err := duplicate(conn)
	if err != nil {
		return nil, err
	}
	epoll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		_ = unix.Close(fd)
		return nil, err
	}
	// os.NewFile registers a descriptor with the poller only if it is non-blocking at that moment.
	err = errors.Join(unix.EpollCtl(epoll, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: unix.EPOLLIN}), unix.SetNonblock(epoll, true), unix.SetNonblock(fd, false))
	s := &Socket{file: os.NewFile(uintptr(fd), "session"), epoll: os.NewFile(uintptr(epoll), "gate")}
	s.raw, _ = s.file.SyscallConn() // fails for nil only
	s.rawEpoll, _ = s.epoll.SyscallConn()
	s.Reader = newReader(s.raw, s.rawEpoll)
	if err = errors.Join(err, unix.SetNonblock(fd, true), s.epoll.SetDeadline(time.Time{})); err != nil { // SetDeadline fails if the registration failed
		return nil, errors.Join(err, s.file.Close(), s.epoll.Close())
	}
	return s, nil
}

func duplicate(conn syscall.RawConn) (fd int, err error) {
	closed := conn.Control(func(of uintptr) { fd, err = unix.FcntlInt(of, unix.F_DUPFD_CLOEXEC, 0) })
	return fd, errors.Join(closed, err)
}

// Read blocks until data arrives.
func (s *Socket) Read(b []byte) (int, error) {
	n, _, err := s.ReadOrWait(b)
	return n, err
}

// TryRead is like Read, but returns 0 and no error if no data is available.
//
// hot: once per poll.
func (s *Socket) TryRead(b []byte) (int, error) { return receive(s.raw, b, 0) }

// Wait blocks until TryRead would return data or an error. It may be called while another goroutine reads.
func (s *Socket) Wait() {
	_ = s.rawEpoll.Read(func(uintptr) bool { return s.readable() }) // TryRead reports any error
}

// Await is like Wait, but blocks the calling thread, for at most a time, and also works while the socket is muted.
func (s *Socket) Await(most time.Duration) {
	_ = s.raw.Control(func(fd uintptr) {
		timeout := unix.NsecToTimespec(most.Nanoseconds())
		_, _ = unix.Ppoll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, &timeout, nil) //nolint:gosec // descriptors are small
	})
}

func (s *Socket) readable() bool {
	var b [1]byte
	n, err := receive(s.raw, b[:], unix.MSG_PEEK)
	return n > 0 || err != nil
}

func receive(conn syscall.RawConn, b []byte, flags uintptr) (n int, err error) {
	n, errno, err := transfer(conn, unix.SYS_RECVFROM, b, flags)
	switch {
	case err != nil || n > 0 || errno == unix.EAGAIN:
		return n, err
	case errno != 0:
		return 0, os.NewSyscallError("read", errno)
	}
	return 0, io.EOF
}

// Mute keeps incoming data from waking Read and Wait, until Unmute.
func (s *Socket) Mute() { s.watch(unix.EPOLL_CTL_MOD, 0) }

// Unmute lets data that arrives from now on wake Read and Wait.
func (s *Socket) Unmute() { s.watch(unix.EPOLL_CTL_MOD, unix.EPOLLIN) }

// WakeIfReadable wakes Read and Wait if data arrived before Unmute. epoll reports such data only when the socket is added again.
func (s *Socket) WakeIfReadable() {
	if s.readable() {
		s.watch(unix.EPOLL_CTL_DEL, 0)
		s.watch(unix.EPOLL_CTL_ADD, unix.EPOLLIN)
	}
}

// watch changes the events that epoll reports. On failure it closes the socket, so that no reader blocks forever.
func (s *Socket) watch(op uintptr, events uint32) {
	var errno syscall.Errno
	_ = s.rawEpoll.Control(func(epoll uintptr) {
		_ = s.raw.Control(func(fd uintptr) {
			event := unix.EpollEvent{Events: events}
			_, _, errno = unix.RawSyscall6(unix.SYS_EPOLL_CTL, epoll, op, fd, uintptr(unsafe.Pointer(&event)), 0, 0)
		})
	})
	if errno != 0 {
		_ = s.Close()
	}
}

// systemCall has the arguments and results of a transfer. It is pooled, because a closure for RawConn.Control would be
// allocated on every poll, together with the variables that it sets.
type systemCall struct {
	number, flags, n uintptr
	b                []byte
	errno            syscall.Errno
	run              func(fd uintptr)
}

var systemCalls = sync.Pool{New: func() any {
	c := &systemCall{}
	c.run = func(fd uintptr) {
		c.n, _, c.errno = unix.RawSyscall6(c.number, fd, uintptr(unsafe.Pointer(unsafe.SliceData(c.b))), uintptr(len(c.b)), c.flags, 0, 0)
	}
	return c
}}

// transfer receives or sends without blocking. It uses a raw system call, because an ordinary call wakes the runtime's monitor thread.
func transfer(conn syscall.RawConn, number uintptr, b []byte, flags uintptr) (n int, errno syscall.Errno, closed error) {
	c := systemCalls.Get().(*systemCall)
	defer systemCalls.Put(c)
	c.number, c.b, c.flags, c.errno = number, b, flags|unix.MSG_DONTWAIT, 0
	closed = conn.Control(c.run)
	c.b = nil
	if closed != nil || c.errno != 0 {
		return 0, c.errno, closed
	}
	return int(c.n), 0, nil
}

// Write blocks until all data is written. It waits on a temporary duplicate descriptor that the poller watches.
func (s *Socket) Write(b []byte) (n int, err error) {
	fd, err := duplicate(s.raw)
	for errors.Is(err, unix.EMFILE) {
		time.Sleep(10 * time.Millisecond)
		var k int
		k, err = s.TryWrite(b[n:])
		n += k
		if err != nil || n == len(b) {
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

// TryWrite writes without blocking, and returns the number of bytes written.
func (s *Socket) TryWrite(b []byte) (int, error) { return TryWrite(s.raw, b) }

// TryWrite writes to any socket without blocking, and returns the number of bytes written.
//
// hot: once per write.
func TryWrite(conn syscall.RawConn, b []byte) (n int, err error) {
	var errno syscall.Errno
	for n < len(b) && errno == 0 && err == nil {
		var k int
		k, errno, err = transfer(conn, unix.SYS_SENDTO, b[n:], unix.MSG_NOSIGNAL)
		n += k
	}
	if errno != 0 && errno != unix.EAGAIN {
		err = errno
	}
	return n, err
}

// SetWriteDeadline closes the socket at t. It is meant for the last write before Close.
func (s *Socket) SetWriteDeadline(t time.Time) error {
	time.AfterFunc(time.Until(t), func() { _ = s.Close() })
	return nil
}

// Close closes the socket, and unblocks the reader and the writer.
func (s *Socket) Close() (err error) {
	s.closed.Do(func() {
		_ = s.raw.Control(func(fd uintptr) { _ = unix.Shutdown(int(fd), unix.SHUT_RDWR) }) // also reaches the writer's duplicate
		err = errors.Join(s.file.Close(), s.epoll.Close())
	})
	return err
}
