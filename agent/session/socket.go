package session

import (
	"errors"
	"io"
	"os"
	"runtime"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"yr/pkg/descriptors"
)

// Go's poller watches a socket for reading and writing at all times. So it wakes a thread whenever the peer has read
// what was written, and whenever a frame comes that a reader is just looking for. A busy session's socket therefore
// leaves that poller. In its place the poller gets a gate, an epoll that is armed only while the reader sleeps.

const (
	// busyReads is after how many reads a session counts as busy.
	busyReads = 256
	// maxGates bounds the sessions that have a gate, which is one more open file.
	maxGates = 256
	// longRead is from how many bytes on a read keeps its reader busy for longer than it takes to wake a thread.
	longRead = 16 << 10
)

var gates atomic.Int32

// socket is the Unix socket of a busy session.
type socket struct {
	file, gate   *os.File
	raw, rawGate syscall.RawConn
	closed       atomic.Bool

	// Of the reader.
	spinner  spinner
	into     []byte
	n        int
	errno    syscall.Errno
	slept    bool // in this Read
	relieved bool // since it slept last
}

// newSocket makes a second descriptor of a connection. The caller closes the first.
func newSocket(conn syscall.RawConn) (*socket, error) {
	if gates.Load() >= maxGates {
		return nil, unix.EMFILE
	}
	if err := descriptors.Check("session", 2*descriptors.ForWorker); err != nil {
		return nil, err
	}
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
	err = errors.Join(unix.EpollCtl(gate, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: unix.EPOLLONESHOT}), unix.SetNonblock(gate, true), unix.SetNonblock(fd, false))
	s := &socket{file: os.NewFile(uintptr(fd), "session"), gate: os.NewFile(uintptr(gate), "gate")}
	s.raw, _ = s.file.SyscallConn() // fails for nil only
	s.rawGate, _ = s.gate.SyscallConn()
	if err = errors.Join(err, unix.SetNonblock(fd, true), s.gate.SetDeadline(time.Time{})); err != nil { // which fails without the poller
		return nil, errors.Join(err, s.file.Close(), s.gate.Close())
	}
	gates.Add(1)
	return s, nil
}

func duplicate(conn syscall.RawConn) (fd int, err error) {
	closed := conn.Control(func(of uintptr) { fd, err = unix.FcntlInt(of, unix.F_DUPFD_CLOEXEC, 0) })
	return fd, errors.Join(closed, err)
}

// Read is for one goroutine.
//
// hot: once per read.
func (s *socket) Read(b []byte) (int, error) {
	s.into, s.slept = b, false
	err := s.rawGate.Read(func(gate uintptr) (done bool) {
		if s.raw.Control(func(fd uintptr) { done = s.receive(gate, fd) }) != nil {
			s.n, s.errno, done = 0, unix.EBADF, true
		}
		return done
	})
	switch {
	case err != nil:
		return 0, err
	case s.errno != 0:
		return 0, os.NewSyscallError("read", s.errno)
	case s.n == 0:
		return 0, io.EOF
	}
	return s.n, nil
}

// receive reports false if nothing has come, and the gate is armed.
func (s *socket) receive(gate, fd uintptr) bool {
	came := func() bool {
		s.n, s.errno = transfer(unix.SYS_RECVFROM, fd, s.into)
		return s.errno != unix.EAGAIN
	}
	if !s.slept && s.spinner.spin(s.relieve, came) || came() {
		if !s.slept || s.n > longRead {
			s.relieve()
		}
		return true
	}
	s.slept, s.relieved = true, false
	event := unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLONESHOT}
	_, _, s.errno = unix.RawSyscall6(unix.SYS_EPOLL_CTL, gate, unix.EPOLL_CTL_MOD, fd, uintptr(unsafe.Pointer(&event)), 0, 0)
	return s.errno != 0
}

// relieve has another thread watch the poller. The one that did runs this reader now, and will not be back at once.
func (s *socket) relieve() {
	if !s.relieved {
		s.relieved = true
		_, _, _ = unix.Syscall(unix.SYS_GETPID, 0, 0, 0) // wakes the monitor, which ends long runs of goroutines
		runtime.Gosched()
	}
}

// transfer receives or sends without waiting. The runtime is not told of that: it would wake its monitor for each.
func transfer(call, fd uintptr, b []byte) (int, syscall.Errno) {
	n, _, errno := unix.RawSyscall6(call, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)), unix.MSG_DONTWAIT|unix.MSG_NOSIGNAL, 0, 0)
	if errno != 0 {
		return 0, errno
	}
	return int(n), 0
}

// Write waits for room, with a descriptor that the poller has meanwhile.
func (s *socket) Write(b []byte) (n int, err error) {
	fd, err := duplicate(s.raw)
	for errors.Is(err, unix.EMFILE) {
		time.Sleep(10 * time.Millisecond)
		var k int
		k, err = sendNow(s.raw, b[n:])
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

// sendNow writes without waiting and says how much the socket took.
//
// hot: once per write.
func sendNow(conn syscall.RawConn, b []byte) (n int, err error) {
	var errno syscall.Errno
	err = conn.Control(func(fd uintptr) {
		for n < len(b) && errno == 0 {
			var k int
			k, errno = transfer(unix.SYS_SENDTO, fd, b[n:])
			n += k
		}
	})
	if errno != 0 && errno != unix.EAGAIN {
		err = errno
	}
	return n, err
}

// SetWriteDeadline closes the socket at t, unless somebody did before. It is for last words.
func (s *socket) SetWriteDeadline(t time.Time) error {
	time.AfterFunc(time.Until(t), func() { _ = s.Close() })
	return nil
}

// Close has the reader and the writer return.
func (s *socket) Close() error {
	if s.closed.Swap(true) {
		return nil
	}
	gates.Add(-1)
	_ = s.raw.Control(func(fd uintptr) { _ = unix.Shutdown(int(fd), unix.SHUT_RDWR) }) // for the writer's descriptor
	return errors.Join(s.file.Close(), s.gate.Close())
}
