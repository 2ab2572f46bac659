package peer

import (
	"errors"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"yr/pkg/yr"
)

// The system calls that send a file without a copy. The socket refers to the file's pages after they return.

// sendFile sends a prefix and n bytes of a file. The offset is given with each call, because the file's own offset is
// shared with every process that has it open.
func (p *Peers) sendFile(sock *socket, prefix []byte, f *os.File, at, n int64) error {
	_ = sock.SetWriteDeadline(time.Now().Add(p.pace.stall))
	if sock.raw == nil { // a MemoryConn
		if _, err := sock.Write(prefix); err != nil {
			return err
		}
		return p.copyFile(sock, f, at, n)
	}
	file, err := f.SyscallConn()
	if err != nil {
		return err
	}
	if err := sendMore(sock, prefix); err != nil {
		return err
	}
	return sendPart(sock, file, at, n)
}

// sendMore writes a header that the kernel holds back until bytes follow.
func sendMore(sock *socket, header []byte) error {
	var err error
	werr := sock.raw.Write(func(fd uintptr) bool {
		for len(header) > 0 {
			var n int
			n, err = unix.SendmsgN(int(fd), header, nil, nil, unix.MSG_MORE|unix.MSG_NOSIGNAL|unix.MSG_DONTWAIT)
			switch {
			case errors.Is(err, unix.EINTR):
			case errors.Is(err, unix.EAGAIN):
				return false
			case err != nil:
				return true
			default:
				header = header[n:]
			}
		}
		return true
	})
	return errors.Join(werr, err)
}

// sendPart sends n bytes.
func sendPart(sock *socket, file syscallFile, at, n int64) (err error) {
	var sent int64
	ferr := file.Control(func(from uintptr) {
		werr := sock.raw.Write(func(to uintptr) bool {
			for sent < n {
				place := at + sent
				var k int
				k, err = unix.Sendfile(int(to), int(from), &place, int(n-sent))
				switch {
				case errors.Is(err, unix.EINTR):
				case errors.Is(err, unix.EAGAIN):
					err = nil
					return false
				case err != nil:
					return true
				case k == 0:
					err = yr.E("peer: send", yr.DiskFailed, "the file ends %d bytes before what was promised", n-sent)
					return true
				default:
					sent += int64(k)
				}
			}
			return true
		})
		err = errors.Join(err, werr)
	})
	return errors.Join(err, ferr)
}

type syscallFile interface {
	Control(func(fd uintptr)) error
}
