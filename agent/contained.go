package agent

import (
	"net"
	"os"

	"golang.org/x/sys/unix"

	"yr/agent/launch"
	"yr/agent/session"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// Sessions from containers. Each container has its own socket, so the socket says who connects.

// maxContainerConnections keeps one container from taking all of the node's sessions.
const maxContainerConnections = 256

// Limiter is a Launcher that limits workers. The methods are those of launch.Launcher.
type Limiter interface {
	AwaitLimits(worker yr.ID)
	HasMemoryLimit(pid int) bool
}

// ServeContainer serves the connections to a container's socket, until the listener is closed.
func (a *Agent) ServeContainer(l net.Listener, from *launch.Confinement) {
	if !from.Sandbox {
		a.opt.Store.MakePrivate()
	}
	slots := make(chan struct{}, maxContainerConnections)
	a.accept(l, func(c *session.Conn) {
		slots <- struct{}{}
		a.host(c, origin{tenant: from.Tenant, container: from, closed: func() { <-slots }})
	})
}

// admitContained checks the first frame of a connection from a container, and returns the peer's pid.
func admitContained(c *session.Conn, first wire.Type, from *launch.Confinement) (int, error) {
	switch {
	case first == wire.Devices:
		return 0, yr.E("session", yr.Unauthorized, "device objects are not offered in a container")
	case first == wire.Map && from.Sandbox:
		return 0, yr.E("session", yr.Unauthorized, "a sandbox has no access to shared memory")
	}
	pid, _, err := c.Peer()
	return pid, err
}

// checkContained confines a HELLO to the container's worker.
func checkContained(h *wirepb.Hello, from *launch.Confinement) error {
	isWorker := h.GetRole() == uint32(yr.RoleWorker)
	switch {
	case isWorker && string(h.GetWorkerId()) != from.Worker.String():
		return yr.E("hello", yr.Unauthorized, "this socket is for worker %s only", from.Worker)
	case !isWorker && from.Sandbox:
		return yr.E("hello", yr.Unauthorized, "programs in a sandbox cannot open sessions")
	case from.Sandbox:
		h.Leases = nil
	}
	return nil
}

// chargeToNode allocates the pages of a slab before a worker with a memory limit writes to it. The kernel charges each
// page to the cgroup that allocates it.
func (a *Agent) chargeToNode(slab *os.File, writer int) {
	if a.opt.Limiter == nil || !a.opt.Limiter.HasMemoryLimit(writer) {
		return
	}
	if info, err := slab.Stat(); err == nil {
		for unix.Fallocate(int(slab.Fd()), 0, 0, info.Size()) == unix.EINTR {
			continue
		}
	}
}
