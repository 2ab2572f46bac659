// Package descriptors reserves the daemon's last file descriptors for disk access and for reporting errors.
package descriptors

import (
	"golang.org/x/sys/unix"

	"yr/pkg/yr"
)

// The number of descriptors that must be free for new work. Workers are refused first, so that running workers,
// and the programs that must receive the error, can still connect.
const (
	ForWorker  = 32
	ForSession = 16
)

// forStart is the number of descriptors that a daemon needs to become ready. With fewer, its start fails or hangs.
const forStart = 48

// CheckStart fails if a daemon that this process starts would have too few descriptors to get ready.
func CheckStart() error {
	var limit unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_NOFILE, &limit) == nil && limit.Max < forStart {
		return yr.E("start", yr.ResourceNotEnough, "a limit of %d open files is too low for a node; raise it (ulimit -n, LimitNOFILE)", limit.Max)
	}
	return nil
}

// Limit returns how many descriptors this process may have.
func Limit() uint64 {
	var limit unix.Rlimit
	_ = unix.Getrlimit(unix.RLIMIT_NOFILE, &limit) // fails for bad arguments only
	return limit.Cur
}

// Check fails if no more than reserve descriptors are free, even after Reclaim.
func Check(op string, reserve uint64) error {
	if Reclaim(reserve) {
		return nil
	}
	return yr.E(op, yr.ResourceNotEnough, "too many open files: the node has run out of its %d file descriptors; "+
		"end some instances or programs, or start it with a higher limit (ulimit -n, LimitNOFILE)", Limit())
}

// Reclaim closes the idle HTTP connections unless more than reserve descriptors are free, and reports whether they
// are free now.
func Reclaim(reserve uint64) bool {
	return hasFree(reserve) || closeAllIdle() && hasFree(reserve)
}

// hasFree relies on the kernel assigning the lowest free number, so that all numbers below a new descriptor are in use.
func hasFree(reserve uint64) bool {
	fd, err := unix.Eventfd(0, unix.EFD_CLOEXEC)
	if err != nil {
		return false
	}
	_ = unix.Close(fd)
	return uint64(fd)+reserve < Limit() //nolint:gosec // a descriptor
}

// AtMostHalf bounds a number of things that take a descriptor each to half of what this process may open.
func AtMostHalf(count int) int64 { return min(int64(count), int64(Limit()/2)) } //nolint:gosec // halved
