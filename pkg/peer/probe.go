package peer

// Checks whether a node accepts connections at the address that it advertises.

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"syscall"

	"yr/pkg/yr"
)

// probeProtocol is served by the nodes of every release.
const probeProtocol = "http"

var (
	// localFailures of a dial say nothing about the other node.
	localFailures = []error{syscall.EMFILE, syscall.ENFILE, syscall.ENOBUFS, syscall.ENOMEM, syscall.EADDRNOTAVAIL}
	// wrongOwner holds the failures of a handshake which show that the address leads to another process.
	wrongOwner = []error{ErrOtherNode, ErrSameNode, ErrOtherCluster, ErrToken, yr.FrameMalformed}
)

// Probe fails if no TCP connection to address can be made before ctx ends, or if another process than node responds.
// A late handshake is no failure: the kernel accepts connections for a daemon that is busy or restarting.
func (p *Peers) Probe(ctx context.Context, node yr.Node, address string) error {
	conn, err := p.connect(ctx, address)
	switch {
	case isAny(err, localFailures):
		return nil
	case err != nil:
		return dialCause(err)
	}
	defer conn.Close()
	if _, _, err := p.introduce(ctx, conn.(transport), address, probeProtocol, node, p.own(0)); isAny(err, wrongOwner) {
		return fmt.Errorf("another process responds there: %w", err)
	}
	return nil
}

// ProbeClosedPort checks the path to a port on which nothing listens yet. A refused connection has reached the machine.
func (p *Peers) ProbeClosedPort(ctx context.Context, address string) error {
	conn, err := p.connect(ctx, address)
	switch {
	case err == nil:
		return conn.Close()
	case errors.Is(err, syscall.ECONNREFUSED), isAny(err, localFailures):
		return nil
	}
	return dialCause(err)
}

func isAny(err error, targets []error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}

// dialCause removes the address from the error of a dial.
func dialCause(err error) error {
	var failed *net.OpError
	if errors.As(err, &failed) {
		return failed.Err
	}
	return err
}
