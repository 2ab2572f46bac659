package peer

import (
	"context"
	"net"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func listenOnLoopback(t *testing.T) net.Listener {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = ln.Close() })
	return ln
}

func TestAProbeChecksWhoResponds(t *testing.T) {
	a, b, foreign := start(t, "a"), start(t, "b"), start(t, "b", token("another"))
	require.NoError(t, a.Probe(t.Context(), "b", b.address), "a node that is starting")
	b.Listen(probeProtocol)
	require.NoError(t, a.Probe(t.Context(), "b", b.address))
	require.ErrorIs(t, a.Probe(t.Context(), "c", b.address), ErrOtherNode)
	require.ErrorIs(t, a.Probe(t.Context(), "b", foreign.address), ErrToken)
}

func TestABusyDaemonIsReachable(t *testing.T) {
	a, neverAccepts := prepare(t, "a"), listenOnLoopback(t)
	ctx, timeOut := context.WithCancel(t.Context())
	defer timeOut()
	a.opt.Dial = func(_ context.Context, network, address string) (net.Conn, error) {
		defer timeOut()
		return net.Dial(network, address)
	}
	a.open()
	require.NoError(t, a.Probe(ctx, "b", neverAccepts.Addr().String()))
}

func TestWhichFailedDialsCount(t *testing.T) {
	for cause, counts := range map[syscall.Errno]struct{ open, closed bool }{
		syscall.ETIMEDOUT:    {true, true},
		syscall.EHOSTUNREACH: {true, true},
		syscall.ECONNREFUSED: {true, false},
		syscall.EMFILE:       {false, false},
	} {
		a := prepare(t, "a")
		a.opt.Dial = func(context.Context, string, string) (net.Conn, error) {
			return nil, &net.OpError{Op: "dial", Err: cause}
		}
		a.open()
		require.Equal(t, counts.open, a.Probe(t.Context(), "b", "b:1") != nil, cause)
		require.Equal(t, counts.closed, a.ProbeClosedPort(t.Context(), "b:1") != nil, cause)
	}
}

func TestANodeReachesItselfWithoutItsAddress(t *testing.T) {
	a, loopback := prepare(t, "a"), listenOnLoopback(t)
	a.opt.Dial = func(_ context.Context, network, address string) (net.Conn, error) {
		if address != loopback.Addr().String() {
			return nil, syscall.ENETUNREACH
		}
		return net.Dial(network, address)
	}
	a.ServeSelf(loopback)
	a.open()
	a.Listen("rpc")
	conn, err := a.Dial(t.Context(), a.address, "rpc")
	require.NoError(t, err)
	require.Equal(t, a.address, conn.RemoteAddr().String())
	require.NoError(t, conn.Close())
}
