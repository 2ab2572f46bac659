package peer

import "errors"

// An idle link is suspended: it closes its outbound connection, which stops its pings, and reconnects for
// the next frame. Each end decides independently, and the other end sees an ordinary close.

// errSuspended is the cause of closing a healthy connection that is idle.
var errSuspended = errors.New("the link rests")

// checkIdle tracks how long a link has been idle, and suspends the link if that is allowed. Only Peers.keep calls it.
func (l *Link) checkIdle(mayRest bool) {
	arrived := l.arrived.Swap(false)
	l.mu.Lock()
	defer l.mu.Unlock()
	if end := l.backlog.end; arrived || end != l.quietEnd || l.out == nil && !l.resting {
		l.quietEnd = end
		l.wake()
		return
	}
	l.quiet += l.p.pace.ping
	if l.quiet < l.p.pace.rest || l.resting || !mayRest {
		return
	}
	l.quiet = 0
	out, end := l.out, l.quietEnd
	l.p.wg.Go(func() { // the Handler's owner may be busy, and pings must not wait for it
		if !l.p.opt.Watched(l.node) {
			l.suspend(out, end)
		}
	})
}

// suspend closes a healthy connection, unless the link has sent more than end bytes by now.
func (l *Link) suspend(out *outbound, end uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.out != out || l.backlog.end != end || l.backlog.unacked() > 0 {
		return
	}
	l.resting, out.why = true, errSuspended
	_ = out.sock.tcp.CloseWrite() // the peer would report a reset as a failure
	l.lose(out)
}

// wake reconnects a suspended link, and restarts the peer's silence timeout. mu is held.
func (l *Link) wake() {
	l.quiet = 0
	if l.resting {
		l.resting = false
		l.heard.Store(l.p.now())
		l.retry()
	}
}
