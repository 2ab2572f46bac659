package frontend

import (
	"bufio"
	"context"
	"net"
	"slices"
	"sync"
	"time"

	"yr/pkg/httpclient"
	"yr/pkg/retry"
	"yr/pkg/socket"
	"yr/workloads/services"
)

// appConn is a connection to an application of this node.
type appConn struct {
	net.Conn
	in    *bufio.Reader
	idle  time.Time // when it became idle
	close func()    // may be called twice, and from any goroutine
}

// dialFrames opens a connection that is closed when its instance ends.
func dialFrames(ctx context.Context, app *services.App) (*appConn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := app.DialFrames(ctx)
	if err != nil {
		return nil, &httpclient.DialError{Err: err}
	}
	conn = socket.WithRawCalls(conn)
	unregister := context.AfterFunc(app.Ctx, func() { _ = conn.Close() })
	return &appConn{Conn: conn, in: bufio.NewReader(conn), close: func() {
		unregister()
		_ = conn.Close()
	}}, nil
}

// idleConns keeps connections for the next request, for idleTimeout and while their application lives.
type idleConns struct {
	mu sync.Mutex
	to map[context.Context][]*appConn // by App.Ctx, the oldest first
}

func (i *idleConns) take(app *services.App) *appConn {
	i.mu.Lock()
	defer i.mu.Unlock()
	list := i.to[app.Ctx]
	if len(list) == 0 {
		return nil
	}
	i.to[app.Ctx] = list[:len(list)-1]
	return list[len(list)-1]
}

func (i *idleConns) put(app *services.App, c *appConn) (kept bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	list, known := i.to[app.Ctx]
	if len(list) >= idleConnections {
		return false
	}
	if !known {
		go i.expire(app.Ctx)
	}
	c.idle = time.Now()
	i.to[app.Ctx] = append(list, c)
	return true
}

// expire runs until an application has no idle connections.
func (i *idleConns) expire(ctx context.Context) {
	for more := true; more; {
		alive := retry.Sleep(ctx, idleTimeout)
		i.mu.Lock()
		i.to[ctx] = slices.DeleteFunc(i.to[ctx], func(c *appConn) bool {
			if alive && time.Since(c.idle) < idleTimeout {
				return false
			}
			c.close()
			return true
		})
		more = len(i.to[ctx]) > 0
		if !more {
			delete(i.to, ctx)
		}
		i.mu.Unlock()
	}
}
