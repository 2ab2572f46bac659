package frontend

import (
	"bufio"
	"context"
	"net"
	"slices"
	"sync"
	"time"

	"yr/pkg/retry"
	"yr/workloads/services"
)

// appConn is a connection to an application of this node.
type appConn struct {
	net.Conn
	in   *bufio.Reader
	idle time.Time // when it became idle
}

// idleConns keeps connections for the next request, for idleTimeout and while their application lives.
type idleConns struct {
	mu sync.Mutex
	to map[string][]*appConn // by socket, the oldest first
}

func (i *idleConns) take(app *services.App) *appConn {
	i.mu.Lock()
	defer i.mu.Unlock()
	list := i.to[app.Socket]
	if len(list) == 0 {
		return nil
	}
	i.to[app.Socket] = list[:len(list)-1]
	return list[len(list)-1]
}

func (i *idleConns) put(app *services.App, c *appConn) (kept bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	list, known := i.to[app.Socket]
	if len(list) >= idleConnections {
		return false
	}
	if !known {
		go i.expire(app.Ctx, app.Socket)
	}
	c.idle = time.Now()
	i.to[app.Socket] = append(list, c)
	return true
}

// expire runs until an application has no idle connections.
func (i *idleConns) expire(ctx context.Context, socket string) {
	for more := true; more; {
		alive := retry.Sleep(ctx, idleTimeout)
		i.mu.Lock()
		i.to[socket] = slices.DeleteFunc(i.to[socket], func(c *appConn) bool {
			if alive && time.Since(c.idle) < idleTimeout {
				return false
			}
			_ = c.Close()
			return true
		})
		more = len(i.to[socket]) > 0
		if !more {
			delete(i.to, socket)
		}
		i.mu.Unlock()
	}
}
