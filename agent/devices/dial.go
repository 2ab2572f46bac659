package devices

import (
	"context"
	"io"
	"net"
	"os"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"

	"yr/pkg/peer"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// Connections between processes. No process listens. Each receives a socket from its daemon, after the daemons have checked that both ends
// belong to the same cluster and tenant.

// dial handles a DIAL from a local process.
func (s *Service) dial(c *client, m *message) {
	end, err := s.connect(c.Tenant, yr.Node(m.GetNode()), m.GetMember())
	if err != nil {
		c.send(newResponse(m.GetRequest(), err))
		return
	}
	c.sendSocket(&message{Kind: wirepb.DeviceMessage_DIALED, Request: m.GetRequest(), Node: string(s.opt.Node)}, end)
}

func (s *Service) connect(tenant yr.Tenant, node yr.Node, member string) (socket, error) {
	if node == s.opt.Node {
		holder, err := s.holder(tenant, member)
		if err != nil {
			return nil, err
		}
		one, other, err := socketPair()
		if err != nil {
			return nil, err
		}
		holder.sendSocket(&message{Kind: wirepb.DeviceMessage_ACCEPTED}, other)
		return one, nil
	}
	s.mu.Lock()
	target, alive := s.nodes[node]
	s.mu.Unlock()
	if !alive {
		return nil, yr.E("reach node "+string(node), yr.Communication, "it is not a member of the cluster")
	}
	conn, err := s.dialPeer(target, &message{Kind: wirepb.DeviceMessage_DIAL, Member: member, Tenant: string(tenant)})
	if err != nil {
		return nil, err
	}
	return s.socketOf(conn)
}

// accept handles a DIAL from another node.
func (s *Service) accept(conn net.Conn, m *message) {
	holder, err := s.holder(yr.Tenant(m.GetTenant()), m.GetMember())
	if !finishHandshake(conn, err) {
		return
	}
	if end, err := s.socketOf(conn); err == nil { // on failure, the dialer sees its connection close
		holder.sendSocket(&message{Kind: wirepb.DeviceMessage_ACCEPTED}, end)
	}
}

func (s *Service) holder(tenant yr.Tenant, member string) (*client, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c := s.local[member]; c != nil && c.Tenant == tenant {
		return c, nil
	}
	return nil, yr.E("connect", yr.Communication, "the process has left node %s", s.opt.Node)
}

// socketOf turns a connection with another node into a socket for a process. A plain TCP socket is passed on directly. With TLS, the daemon
// keeps the keys and proxies the bytes.
func (s *Service) socketOf(conn net.Conn) (socket, error) {
	if tcp, ok := peer.Plain(conn); ok {
		return struct {
			syscall.Conn
			io.Closer
		}{tcp, conn}, nil
	}
	theirs, ours, err := socketPair()
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	shut := func() {
		_ = conn.Close()
		_ = ours.Close()
	}
	s.wg.Go(func() {
		defer context.AfterFunc(s.ctx, shut)()
		pump := func(to io.Writer, from io.Reader) {
			_, _ = io.Copy(to, from) // the processes detect a truncated transfer themselves
			shut()
		}
		var back sync.WaitGroup
		back.Go(func() { pump(ours, conn) })
		pump(conn, ours)
		back.Wait()
	})
	return theirs, nil
}

func socketPair() (one, other *os.File, err error) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, nil, yr.Wrap("connect", yr.Communication, err)
	}
	return os.NewFile(uintptr(fds[0]), protocol), os.NewFile(uintptr(fds[1]), protocol), nil
}
