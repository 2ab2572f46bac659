// Package descriptors keeps the last open files of the daemon for what it cannot refuse: its disk, and saying why.
package descriptors

import (
	"golang.org/x/sys/unix"

	"yr/pkg/yr"
)

// How many descriptors must be free to begin something. Workers are refused first, so that those that were
// started, and the programs that hear of it, can still connect.
const (
	ForWorker  = 32
	ForSession = 16
)

// forStart is what a daemon opens before it is ready. With fewer it fails in any of its parts, or never gets ready.
const forStart = 48

// CheckStart fails if a daemon that this process starts would have too few descriptors to get ready.
func CheckStart() error {
	var limit unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_NOFILE, &limit) == nil && limit.Max < forStart {
		return yr.E("start", yr.ResourceNotEnough, "a limit of %d open files is too low for a node; raise it (ulimit -n, LimitNOFILE)", limit.Max)
	}
	return nil
}

// Check fails when this process has begun to use its last descriptors, as many as reserve.
// The kernel hands out the lowest free number, so all below a new one are taken.
func Check(op string, reserve uint64) error {
	var limit unix.Rlimit
	_ = unix.Getrlimit(unix.RLIMIT_NOFILE, &limit) // fails for bad arguments only
	if fd, err := unix.Eventfd(0, unix.EFD_CLOEXEC); err == nil {
		_ = unix.Close(fd)
		if uint64(fd)+reserve < limit.Cur { //nolint:gosec // a descriptor
			return nil
		}
	}
	return yr.E(op, yr.ResourceNotEnough, "too many open files: the node has run out of its %d file descriptors; "+
		"end some instances or programs, or start it with a higher limit (ulimit -n, LimitNOFILE)", limit.Cur)
}
