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
	// maxGuests bounds a poll group, because each guest adds a system call to every member's latency.
	maxGuests = 7
	// maxGroups bounds the cores that polling takes from the workers of a large machine.
	maxGroups = 4
	// afterHandOver is how many reads go without spinning after a write to a program in this process.
	afterHandOver = 8
)

// handedOver counts writes to in-process clients. Polling yields the processor to their goroutines.
var handedOver atomic.Uint32

// pollGroups lists the active poll groups. One processor is left for all other goroutines.
var pollGroups struct {
	sync.Mutex
	all []*pollGroup
}

// pollGroup polls the sockets of busy sessions on one goroutine and handles their short frames, so a call and its result wake no thread.
// The goroutine belongs to the first reader, the host. The other readers are guests.
type pollGroup struct {
	guests  int       // the lock of pollGroups protects guests and arrived
	arrived []*reader // guests that the host has not seen yet
	knocked atomic.Bool
}

// pollState is a reader's state for polling.
type pollState struct {
	spinner    socket.Spinner
	handedOver uint32        // as last seen
	lastRead   time.Time     // when bytes came last
	idle       bool          // the reader left its group because it was idle, and should block
	left       chan struct{} // returns the reader to a guest's goroutine
	members    []*reader     // set on the host, which is the first member
}

// spin polls until there is work for the reader's own goroutine. It returns false if that goroutine should block.
//
// hot: once per read.
func (r *reader) spin() bool {
	if r.interrupted() || !r.spinner.ShouldSpin() {
		return false
	}
	r.idle = true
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
	return !r.idle
}

// interrupted reports whether an in-process client was written to since the last check.
func (r *reader) interrupted() bool {
	count := handedOver.Load()
	if count == r.handedOver {
		return false
	}
	r.handedOver = count
	r.spinner.Skip(afterHandOver)
	return true
}

// join starts a poll group if a processor is free, or else joins a group that is not full.
func (r *reader) join() (hosted *pollGroup, guest bool) {
	pollGroups.Lock()
	defer pollGroups.Unlock()
	if len(pollGroups.all) < min(maxGroups, runtime.GOMAXPROCS(0)-1) {
		hosted = &pollGroup{}
		pollGroups.all = append(pollGroups.all, hosted)
		return hosted, false
	}
	if r.long || len(pollGroups.all) == 0 {
		return nil, false
	}
	o := slices.MinFunc(pollGroups.all, func(a, b *pollGroup) int { return a.guests - b.guests })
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

// host polls the group's members until the host leaves.
func (r *reader) host(o *pollGroup) {
	r.relieve()
	r.members = append(r.members[:0], r)
	r.beginPolling()
	for stays := true; stays && !r.interrupted(); {
		socket.Yield()
		if o.knocked.Load() {
			r.admit(o)
		}
		for i := len(r.members) - 1; i > 0; i-- {
			if guest := r.members[i]; !guest.poll() {
				r.members = slices.Delete(r.members, i, i+1)
				pollGroups.Lock()
				o.guests--
				pollGroups.Unlock()
				guest.left <- struct{}{}
			}
		}
		stays = r.poll()
	}
	pollGroups.Lock()
	pollGroups.all = slices.DeleteFunc(pollGroups.all, func(other *pollGroup) bool { return other == o })
	pollGroups.Unlock()
	for _, guest := range append(o.arrived, r.members[1:]...) {
		guest.left <- struct{}{}
	}
	clear(r.members)
}

func (r *reader) admit(o *pollGroup) {
	pollGroups.Lock()
	arrived := o.arrived
	o.arrived = nil
	o.knocked.Store(false)
	pollGroups.Unlock()
	for _, guest := range arrived {
		guest.beginPolling()
	}
	r.members = append(r.members, arrived...)
}

func (r *reader) beginPolling() {
	r.sock.Mute()
	r.lastRead = time.Now()
}

// poll handles available input and reports whether the reader stays in its group.
//
// hot: once per poll.
func (r *reader) poll() bool {
	n := r.fill(r.sock.TryRead)
	waited := time.Since(r.lastRead)
	if waited > socket.SpinDuration {
		r.spinner.TimeOut(waited)
		r.idle = n == 0 && r.err == nil
		return false
	}
	if n == 0 && r.err == nil {
		return true
	}
	r.spinner.Hit()
	if !r.long {
		r.handle()
		r.lastRead = time.Now()
	}
	r.idle = !r.long && r.err == nil && !(r.conn.throttled && r.conn.full())
	return r.idle
}
