package gateway

// Registers connections with pkg/descriptors, which limits their number and closes idle ones.

import (
	"net"
	"net/http"
	"time"

	"yr/pkg/descriptors"
	"yr/pkg/peer"
)

// idlePoll is how often a listener that is at a limit looks for connections that have become idle.
const idlePoll = 50 * time.Millisecond

// takeSlot waits until the listener may have one more connection. It returns false if the listener is closed.
func (l *boundedListener) takeSlot() bool {
	for {
		select {
		case l.slots <- struct{}{}:
			return true
		case <-l.closed:
			return false
		case <-time.After(idlePoll):
			if _, isTCP := l.Addr().(*net.TCPAddr); isTCP {
				descriptors.CloseIdleRemote()
			}
		}
	}
}

// register waits until the connection may keep its descriptor, or the listener is closed. The result is nil for the
// connections of nodes and remote programs, which have authenticated themselves.
func (l *boundedListener) register(c net.Conn) *descriptors.Client {
	if secured, ok := c.(*peer.Secured); ok {
		c = secured.NetConn() // closing a TLS connection writes to it, which may block
	}
	switch c.(type) {
	case *net.UnixConn:
		return descriptors.AddLocal(c)
	case *net.TCPConn:
		for {
			if client := descriptors.AddRemote(c); client != nil {
				return client
			}
			select {
			case <-l.closed:
				return nil
			case <-time.After(idlePoll):
			}
		}
	}
	return nil
}

// noteState is the ConnState of every http.Server on a boundedListener.
func noteState(c net.Conn, state http.ConnState) {
	setIdle(c, state == http.StateNew || state == http.StateIdle)
}

func setIdle(c net.Conn, idle bool) { c.(*countedConn).descriptor.SetIdle(idle) }
