package session

import (
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"yr/pkg/socket"
)

const (
	// maxGuests bounds a round: each guest adds a system call to everybody's wait.
	maxGuests = 7
	// afterHandOver is how many reads go without spinning after a write to a program in this process.
	afterHandOver = 8
)

// handedOver counts the writes to programs in this process. Their goroutines need the processor more than a round does.
var handedOver atomic.Uint32

// rounds are those that go on. One processor is left for all other goroutines.
var rounds struct {
	sync.Mutex
	all []*round
}

// round is one goroutine that looks at the sockets of busy sessions in turn, and handles the short frames that come. So a call
// and its answer pass the daemon without a thread being woken. The goroutine is that of the first reader, the host.
type round struct {
	guests  int       // under rounds' lock, as is arrived
	arrived []*reader // guests that the host has not seen yet
	knocked atomic.Bool
}

// place is what a reader has for rounds.
type place struct {
	spinner    socket.Spinner
	handedOver uint32        // as last seen
	heard      time.Time     // when bytes came last
	silent     bool          // it left for want of bytes, and is to sleep
	left       chan struct{} // tells a guest's goroutine that the reader is its own again
	members    []*reader     // the host's, itself first
}

// spin has a round read until there is something that only the reader's own goroutine can do. It reports false if that is to sleep.
//
// hot: once per read.
func (r *reader) spin() bool {
	if r.interrupted() || !r.spinner.ShouldSpin() {
		return false
	}
	r.silent = true
	hosted, guest := r.join()
	switch {
	case guest:
		<-r.left
	case hosted != nil:
		r.host(hosted)
	default:
		return false
	}
	r.sock.Unmute()
	return !r.silent
}

// interrupted reports whether a program in this process was written to since it was last asked.
func (r *reader) interrupted() bool {
	count := handedOver.Load()
	if count == r.handedOver {
		return false
	}
	r.handedOver = count
	r.spinner.Skip(afterHandOver)
	return true
}

// join begins a round if a processor is to spare, or else makes the reader a guest of one that has room.
func (r *reader) join() (hosted *round, guest bool) {
	rounds.Lock()
	defer rounds.Unlock()
	if len(rounds.all)+1 < runtime.GOMAXPROCS(0) {
		hosted = &round{}
		rounds.all = append(rounds.all, hosted)
		return hosted, false
	}
	if r.long || len(rounds.all) == 0 {
		return nil, false
	}
	o := slices.MinFunc(rounds.all, func(a, b *round) int { return a.guests - b.guests })
	if o.guests == maxGuests {
		return nil, false
	}
	if r.left == nil {
		r.left = make(chan struct{}, 1)
	}
	o.guests++
	o.arrived = append(o.arrived, r)
	o.knocked.Store(true)
	return nil, true
}

// host goes round until the reader itself leaves.
func (r *reader) host(o *round) {
	r.relieve()
	r.members = append(r.members[:0], r)
	r.sit()
	for stays := true; stays && !r.interrupted(); {
		socket.Yield()
		if o.knocked.Load() {
			r.admit(o)
		}
		for i := len(r.members) - 1; i > 0; i-- {
			if guest := r.members[i]; !guest.look() {
				r.members = slices.Delete(r.members, i, i+1)
				rounds.Lock()
				o.guests--
				rounds.Unlock()
				guest.left <- struct{}{}
			}
		}
		stays = r.look()
	}
	rounds.Lock()
	rounds.all = slices.DeleteFunc(rounds.all, func(other *round) bool { return other == o })
	rounds.Unlock()
	for _, guest := range append(o.arrived, r.members[1:]...) {
		guest.left <- struct{}{}
	}
	clear(r.members)
}

func (r *reader) admit(o *round) {
	rounds.Lock()
	arrived := o.arrived
	o.arrived = nil
	o.knocked.Store(false)
	rounds.Unlock()
	for _, guest := range arrived {
		guest.sit()
	}
	r.members = append(r.members, arrived...)
}

func (r *reader) sit() {
	r.sock.Mute()
	r.heard = time.Now()
}

// look handles what has come, and reports whether the reader stays in its round.
//
// hot: once per look.
func (r *reader) look() bool {
	n := r.fill(r.sock.TryRead)
	waited := time.Since(r.heard)
	if waited > socket.SpinDuration {
		r.spinner.Miss()
		r.silent = n == 0 && r.err == nil
		return false
	}
	if n == 0 && r.err == nil {
		return true
	}
	r.spinner.Hit()
	if !r.long {
		r.handle()
		r.heard = time.Now()
	}
	r.silent = !r.long && r.err == nil && !(r.conn.throttled && r.conn.full())
	return r.silent
}
