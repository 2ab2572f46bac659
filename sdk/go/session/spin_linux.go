package session

// A goroutine that waits for a response polls the socket for a moment, so that no thread has to be woken. The socket
// is muted meanwhile, which hides its data from the session's reader. On a busy machine, where polling fails, the
// goroutine's thread sleeps on the socket instead, which costs half as much as a hand-over by Go's scheduler.
//
// Muting and unmuting take three system calls. In a run of quick responses the socket therefore stays muted, until a
// timer finds that nobody polls any more. If data has waited for that timer, the following waits unmute at once again.

import (
	"time"

	"yr/pkg/socket"
)

const (
	maxPoll   = 200 * time.Microsecond
	maxSleep  = time.Millisecond // of a thread, which cannot see its context end
	muteCheck = time.Millisecond // data waits for at most two of these periods
	longRun   = 500              // successful polls after which the socket stays muted
)

// spinner is guarded by reader.mu.
type spinner struct {
	polling, sleeping socket.Spinner // whether each way to wait pays

	isMuted     bool
	hits        int  // since data last waited for the timer
	checkedHits int  // when the timer was last set
	isTimerSet  bool // checkMuted will be called
}

// Spin is called before sleeping for an answer. While that pays, the caller reads for a moment itself, until done
// reports true. It holds no lock that a handler takes.
//
// hot: once per wait.
func (s *Session) Spin(done func() bool) {
	r := s.reader.Load()
	if r == nil || r.sock == nil || !r.mu.TryLock() {
		return
	}
	defer r.mu.Unlock()
	if done() {
		return
	}
	isHit := r.readUntil(done)
	if !isHit || r.spinner.hits < longRun {
		r.unmute()
	} else if !r.spinner.isTimerSet {
		r.setMuteTimer()
	}
}

// readUntil reports whether done has become true.
func (r *reader) readUntil(done func() bool) bool {
	way, limit, isPolling := &r.spinner.polling, maxPoll, r.spinner.polling.ShouldSpin()
	if !isPolling {
		way, limit = &r.spinner.sleeping, maxSleep
	}
	if !isPolling && !way.ShouldSpin() {
		return false
	}
	if !r.spinner.isMuted {
		r.spinner.isMuted = true
		r.sock.Mute()
	}
	wokeAnother := false // such a goroutine needs the processor more
	for began := time.Now(); r.err == nil && !wokeAnother && time.Since(began) < limit; {
		if isPolling {
			socket.Yield()
		} else {
			r.sock.Await(limit)
		}
		wokeAnother = r.read(r.sock.TryRead)
		if done() {
			if isPolling && time.Since(began) > limit { // other processes have taken the core
				way.Miss()
			} else {
				way.Hit()
			}
			r.spinner.hits++
			return true
		}
	}
	way.Miss()
	return false
}

func (r *reader) unmute() {
	if r.spinner.isMuted {
		r.spinner.isMuted = false
		r.sock.Unmute()
		r.sock.WakeIfReadable()
	}
}

func (r *reader) setMuteTimer() {
	r.spinner.isTimerSet, r.spinner.checkedHits = true, r.spinner.hits
	time.AfterFunc(muteCheck, r.checkMuted)
}

func (r *reader) checkMuted() {
	if !r.mu.TryLock() { // waiting for the lock would take it from a goroutine that polls
		time.AfterFunc(muteCheck, r.checkMuted)
		return
	}
	defer r.mu.Unlock()
	r.spinner.isTimerSet = false
	switch {
	case !r.spinner.isMuted:
	case r.spinner.hits != r.spinner.checkedHits:
		r.setMuteTimer()
	default:
		r.read(func(b []byte) (int, error) {
			n, err := r.sock.TryRead(b)
			if n > 0 {
				r.spinner.hits = 0
			}
			return n, err
		})
		r.unmute()
	}
}
