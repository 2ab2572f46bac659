package peer

// A node's connections to itself, such as a master's heartbeats. They use the loopback interface, so that they keep
// working when the machine loses the node's address.

import (
	"context"
	"net"
)

// ServeSelf accepts this node's own connections on ln, which listens on the loopback interface. Connections that do
// not pass the handshake of nodes are closed. ServeSelf is called before any dial, and Close closes ln.
func (p *Peers) ServeSelf(ln net.Listener) {
	p.loopback = ln.Addr().String()
	_ = p.Split(ln).Close()
}

// connect opens a TCP connection to the node at address.
func (p *Peers) connect(ctx context.Context, address string) (net.Conn, error) {
	if address == p.opt.Address && p.loopback != "" {
		address = p.loopback
	}
	return p.dialRepeatedly(ctx, address)
}
