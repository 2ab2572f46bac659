package socket

import (
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// SpinDuration is how long a reader polls for data before it blocks.
	SpinDuration = 400 * time.Microsecond
	// maxPenalty limits the number of waits that skip spinning after a miss.
	maxPenalty = 4096
)

// Spinner tracks whether spinning helps a reader. Each miss, caused by a slow peer or a busy machine, makes more of the next waits skip it.
type Spinner struct {
	skip, penalty int
}

// ShouldSpin reports whether to spin in this wait.
func (s *Spinner) ShouldSpin() bool {
	if s.skip == 0 {
		return true
	}
	s.skip--
	return false
}

// Hit records that data arrived during the spin.
func (s *Spinner) Hit() { s.penalty -= (s.penalty + 15) / 16 }

// Miss records that the spin ended without data.
func (s *Spinner) Miss() {
	s.penalty = min(4*s.penalty+1, maxPenalty)
	s.Skip(s.penalty)
}

// Skip disables spinning for at least the given number of waits.
func (s *Spinner) Skip(waits int) { s.skip = max(s.skip, waits) }

// Yield is called between two polls, because the peer may need this core to respond.
func Yield() { _, _ = unix.RawSyscallNoError(unix.SYS_SCHED_YIELD, 0, 0, 0) }

// HandOffPoller makes another thread watch Go's poller, because the thread that watched it may now be busy with this goroutine.
func HandOffPoller() {
	_, _, _ = unix.Syscall(unix.SYS_GETPID, 0, 0, 0) // wakes the runtime's monitor thread, which preempts long-running goroutines
	runtime.Gosched()
}
