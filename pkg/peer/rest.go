package peer

import "errors"

// A link that nobody uses rests: it gives up the connection on which it sends, and so its pings, and connects again for
// the next frame. Each end decides for itself; to the other one it is a connection that has ended.

// errResting is why a connection was given up that nothing is wrong with.
var errResting = errors.New("the link rests")

// tire counts for how long a link has carried nothing, and lets it rest if it may. Only Peers.keep calls it.
func (l *Link) tire(mayRest bool) {
	arrived := l.arrived.Swap(false)
	l.mu.Lock()
	defer l.mu.Unlock()
	if end := l.backlog.end; arrived || end != l.quietEnd || l.out == nil && !l.resting {
		l.quietEnd = end
		l.wake()
		return
	}
	if l.quiet += l.p.pace.ping; l.quiet < l.p.pace.rest || l.resting || !mayRest {
		return
	}
	l.quiet = 0
	out, end := l.out, l.quietEnd
	l.p.wg.Go(func() { // the Handler's owner may be busy, and pings must not wait for it
		if !l.p.opt.Watched(l.node) {
			l.rest(out, end)
		}
	})
}

// rest gives up a connection that works, unless it has carried more than end bytes meanwhile.
func (l *Link) rest(out *outbound, end uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.out != out || l.backlog.end != end || l.backlog.unacked() > 0 {
		return
	}
	l.resting, out.why = true, errResting
	_ = out.sock.tcp.CloseWrite() // an end, where a reset would be a failure to report
	l.lose(out)
}

// wake has a resting link connect again. The peer's silence counts from now. mu is held.
func (l *Link) wake() {
	l.quiet = 0
	if l.resting {
		l.resting = false
		l.heard.Store(l.p.now())
		l.retry()
	}
}
