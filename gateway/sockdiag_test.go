package gateway

import (
	"net"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheKernelKnowsWhoHasAConnection(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	client, err := net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	server, err := l.Accept()
	require.NoError(t, err)
	defer server.Close()
	require.True(t, (&countedConn{Conn: server}).ofOwnUser())

	if os.Geteuid() == 0 {
		file, err := client.(*net.TCPConn).File()
		require.NoError(t, err)
		require.NoError(t, file.Chown(4711, 4711))
		require.NoError(t, file.Close())
		require.False(t, (&countedConn{Conn: server}).ofOwnUser(), "another user's")
	}
	require.NoError(t, client.Close())
	require.False(t, (&countedConn{Conn: server}).ofOwnUser(), "who has sent a request and closed is not root")
}
