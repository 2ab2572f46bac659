package session

import (
	"runtime"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// moment is how long a reader looks for the next frame before it sleeps.
	moment = 200 * time.Microsecond
	// maxPenalty is the most reads that go without spinning after a miss.
	maxPenalty = 4096
	// afterHandOver is how many do after a write to a program in this process.
	afterHandOver = 8
)

var (
	spinning atomic.Int32
	// handedOver counts the writes to programs in this process. Their goroutines need the processor more than a spinner.
	handedOver atomic.Uint32
)

// spinner looks for a frame for a moment, since waking a core takes longer than most answers. It does so only while
// that pays: each miss, from a slow peer or a busy machine, makes it sit out more of the next reads.
type spinner struct {
	skip, penalty int
	handedOver    uint32
}

// spin reports whether look came true. begin is called if it spins at all.
//
// hot: once per read.
func (s *spinner) spin(begin func(), look func() bool) bool {
	if count := handedOver.Load(); count != s.handedOver {
		s.handedOver, s.skip = count, max(s.skip, afterHandOver)
	}
	if s.skip > 0 {
		s.skip--
		return false
	}
	defer spinning.Add(-1)
	if int(spinning.Add(1)) >= runtime.GOMAXPROCS(0) { // one processor is left for all other goroutines
		return false
	}
	begin()
	for began := time.Now(); ; {
		_, _ = unix.RawSyscallNoError(unix.SYS_SCHED_YIELD, 0, 0, 0) // whoever is to answer may need this core
		if time.Since(began) > moment {
			s.penalty = min(4*s.penalty+1, maxPenalty)
			s.skip = s.penalty
			return false
		}
		if look() {
			s.penalty -= (s.penalty + 15) / 16
			return true
		}
	}
}
