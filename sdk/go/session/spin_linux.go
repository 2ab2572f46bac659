package session

// A goroutine that waits for a response polls the socket for a moment, so that no thread has to be woken. The socket
// is muted meanwhile, which hides its data from the session's reader.
//
// Muting and unmuting take three system calls. In a run of quick responses the socket therefore stays muted, until a
// timer finds that nobody polls any more. If data has waited for that timer, the following waits unmute at once again.

import (
	"time"

	"yr/pkg/socket"
)

const (
	muteCheck = time.Millisecond // data waits for at most two of these periods
	longRun   = 500              // successful polls after which the socket stays muted
)

// spinner is guarded by reader.mu.
type spinner struct {
	socket.Spinner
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
	isHit := r.spinner.ShouldSpin() && r.poll(done)
	if !isHit || r.spinner.hits < longRun {
		r.unmute()
	} else if !r.spinner.isTimerSet {
		r.setMuteTimer()
	}
}

func (r *reader) poll(done func() bool) bool {
	if !r.spinner.isMuted {
		r.spinner.isMuted = true
		r.sock.Mute()
	}
	for began := time.Now(); r.err == nil && time.Since(began) < socket.SpinDuration; {
		socket.Yield()
		woke := r.read(r.sock.TryRead)
		if done() {
			r.spinner.Hit()
			r.spinner.hits++
			return true
		}
		if woke { // another goroutine, which needs the processor more
			break
		}
	}
	r.spinner.Miss()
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
