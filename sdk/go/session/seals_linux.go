package session

import "golang.org/x/sys/unix"

// cannotShrink reports whether a file is sealed against truncation.
func cannotShrink(fd int) bool {
	seals, err := unix.FcntlInt(uintptr(fd), unix.F_GET_SEALS, 0)
	return err == nil && seals&unix.F_SEAL_SHRINK != 0
}
