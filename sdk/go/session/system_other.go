//go:build !linux

package session

// Nodes run only on Linux, so a session on another system is remote and has no shared memory.

import (
	"io"
	"net"
	"syscall"

	"yr/pkg/yr"
)

type spinner struct{}

func newSocket(*net.UnixConn) (io.ReadWriteCloser, error) {
	return nil, yr.E(op, yr.InitConnection, "a node's socket can be used only on Linux; name the node's address")
}

func limitSilence(_, _ string, _ syscall.RawConn) error { return nil }

// Spin does nothing without a local socket.
func (s *Session) Spin(func() bool) {}

func (g *Segment) detach() {}

func (s *slab) populate(_, _ uint64) bool { return false }
