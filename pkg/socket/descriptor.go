package socket

import (
	"errors"

	"golang.org/x/sys/unix"
)

// WriteWithDescriptor is like Write, and passes a file descriptor to the peer. It must be the connection's first write.
func (s *Socket) WriteWithDescriptor(b []byte, passed int) (err error) {
	n := 0
	closed := s.raw.Control(func(fd uintptr) {
		n, err = unix.SendmsgN(int(fd), b, unix.UnixRights(passed), nil, unix.MSG_NOSIGNAL)
	})
	if closed == nil && err == nil && n < len(b) {
		_, err = s.Write(b[n:])
	}
	return errors.Join(closed, err)
}
