package descriptors

// The descriptors of HTTP clients. The count is global, because the limit of open files belongs to the process.

import (
	"io"
	"sync"
	"sync/atomic"
	"time"
)

// minIdle is how long a connection must have waited for a request before it may be closed for its descriptor.
// A client that is between two requests would see an error.
const minIdle = time.Second

var (
	// started is the origin of Client.idleSince.
	started = time.Now()

	clientsMu sync.Mutex // protects local and remote
	local     = map[*Client]struct{}{}
	remote    = map[*Client]struct{}{}
)

// Client is the connection of an HTTP client. The methods of a nil Client do nothing.
type Client struct {
	socket    io.Closer
	idleSince atomic.Int64 // nanoseconds since started; 0 during a request
}

// AddLocal registers the connection of a Unix socket. It is closed only if it is idle while descriptors run out.
// socket.Close must not block.
func AddLocal(socket io.Closer) *Client {
	clientsMu.Lock()
	defer clientsMu.Unlock()
	return add(local, socket)
}

// AddRemote registers a TCP connection. Together these may have half of the descriptors. If they do, AddRemote closes
// the idle ones, and returns nil if there is none.
func AddRemote(socket io.Closer) *Client {
	most := Limit() / 2
	clientsMu.Lock()
	defer clientsMu.Unlock()
	if uint64(len(remote)) >= most && closeIdle(remote) == 0 {
		return nil
	}
	return add(remote, socket)
}

func add(clients map[*Client]struct{}, socket io.Closer) *Client {
	c := &Client{socket: socket}
	c.SetIdle(true)
	clients[c] = struct{}{}
	return c
}

// SetIdle records whether the connection waits for a request.
//
// hot: twice for each request.
func (c *Client) SetIdle(idle bool) {
	switch {
	case c == nil:
	case idle:
		c.idleSince.Store(max(1, int64(time.Since(started))))
	default:
		c.idleSince.Store(0)
	}
}

// Remove ends the registration, and does not close the connection.
func (c *Client) Remove() {
	clientsMu.Lock()
	defer clientsMu.Unlock()
	delete(local, c)
	delete(remote, c)
}

// CloseIdleRemote closes the idle TCP connections.
func CloseIdleRemote() {
	clientsMu.Lock()
	defer clientsMu.Unlock()
	closeIdle(remote)
}

// closeAllIdle reports whether it has closed a connection.
func closeAllIdle() bool {
	clientsMu.Lock()
	defer clientsMu.Unlock()
	return closeIdle(remote)+closeIdle(local) > 0
}

// closeIdle returns the number of connections that it has closed. clientsMu is held.
func closeIdle(clients map[*Client]struct{}) (closed int) {
	latest := int64(time.Since(started) - minIdle)
	for c := range clients {
		if since := c.idleSince.Load(); since != 0 && since <= latest {
			_ = c.socket.Close()
			delete(clients, c)
			closed++
		}
	}
	return closed
}
