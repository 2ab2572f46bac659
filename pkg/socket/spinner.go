package socket

import (
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// Moment is how long a reader looks for bytes before it sleeps.
	Moment = 400 * time.Microsecond
	// maxPenalty is the most waits that go without spinning after a miss.
	maxPenalty = 4096
)

// Spinner knows whether spinning pays for one reader: each miss, from a slow peer or a busy machine, makes it sit out more of its next waits.
type Spinner struct {
	skip, penalty int
}

// Worth reports whether to spin in this wait.
func (s *Spinner) Worth() bool {
	if s.skip == 0 {
		return true
	}
	s.skip--
	return false
}

// Hit notes that bytes came in time.
func (s *Spinner) Hit() { s.penalty -= (s.penalty + 15) / 16 }

// Miss notes that none did.
func (s *Spinner) Miss() {
	s.penalty = min(4*s.penalty+1, maxPenalty)
	s.Skip(s.penalty)
}

// Skip has it sit out so many waits at least.
func (s *Spinner) Skip(waits int) { s.skip = max(s.skip, waits) }

// Yield is called between two looks: whoever is to answer may need this core.
func Yield() { _, _ = unix.RawSyscallNoError(unix.SYS_SCHED_YIELD, 0, 0, 0) }

// Relieve has another thread watch Go's poller. The one that did may run this goroutine now, and will not be back at once.
func Relieve() {
	_, _, _ = unix.Syscall(unix.SYS_GETPID, 0, 0, 0) // wakes the monitor, which ends long runs of goroutines
	runtime.Gosched()
}
