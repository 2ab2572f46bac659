package session

// The parts of a session that need Linux.

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"

	"yr/pkg/socket"
)

// newSocket returns a localSocket. The caller closes conn.
func newSocket(conn *net.UnixConn) (io.ReadWriteCloser, error) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return nil, err
	}
	return socket.New(raw)
}

// limitSilence breaks a TCP connection whose bytes are not acknowledged. Linux would wait for 15 minutes.
func limitSilence(_, _ string, conn syscall.RawConn) (err error) {
	closed := conn.Control(func(fd uintptr) {
		err = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(lineTimeout.Milliseconds()))
	})
	return errors.Join(closed, err)
}

func (g *Segment) detach() {
	size := uintptr(len(g.bytes))
	private, err := unix.MmapPtr(-1, 0, nil, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS)
	if err == nil {
		copy(unsafe.Slice((*byte)(private), size), g.bytes)
		at := unsafe.Pointer(unsafe.SliceData(g.bytes))
		_, err = unix.MremapPtr(private, size, at, size, unix.MREMAP_MAYMOVE|unix.MREMAP_FIXED)
	}
	if err != nil {
		_ = unix.Mprotect(g.bytes, unix.PROT_NONE) // a fault is better than another object's bytes
	}
}

// populate prefaults the pages of a range, which needs Linux 5.14. A read prefault maps sixteen pages at a time, and pages of shared memory
// are still writable afterward.
func (s *slab) populate(at, n uint64) bool {
	page := uint64(os.Getpagesize()) //nolint:gosec // positive
	return unix.Madvise(s.bytes[at-at%page:at+n], unix.MADV_POPULATE_READ) == nil
}
