package socket

import (
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// SpinDuration is how long a reader polls for data before it blocks.
	SpinDuration = 400 * time.Microsecond
	// late is how long after its time a spin ends if it has lost its core to another process.
	late = 100 * time.Microsecond
	// maxPenalty limits the number of waits that skip spinning after a miss.
	maxPenalty = 4096
)

// Spinner tracks whether spinning helps a reader. Each miss makes more of the next waits skip it.
//
// A lost core delays the response by another process's time slice. So after a series of those, one more in twenty spins
// keeps the reader from spinning. A slow response only wastes the spin, so it takes one in three. Otherwise readers that
// have stopped would stay so, because their own wakeups make some of their peers' responses slow.
type Spinner struct {
	skip        int // waits until the next spin
	busyPenalty int // the last skip after a lost core, less what hits have forgiven
	slowPenalty int // the same after a slow response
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
func (s *Spinner) Hit() {
	s.busyPenalty -= (s.busyPenalty + 15) / 16
	s.slowPenalty /= 2
}

// Miss records a failed spin that may have delayed the response.
func (s *Spinner) Miss() { s.raise(&s.busyPenalty) }

// TimeOut records that a spin has ended after the given time, which is more than SpinDuration.
func (s *Spinner) TimeOut(waited time.Duration) {
	if waited > SpinDuration+late {
		s.Miss()
		return
	}
	s.raise(&s.slowPenalty)
}

func (s *Spinner) raise(penalty *int) {
	*penalty = min(*penalty*4+1, maxPenalty)
	s.Skip(*penalty)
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
