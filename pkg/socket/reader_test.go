package socket_test

import (
	"io"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"yr/pkg/socket"
)

func TestAReaderSeesAnEndThatArrivesWithTheLastBytes(t *testing.T) {
	for range 500 {
		fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
		require.NoError(t, err)
		own, peer := os.NewFile(uintptr(fds[0]), "own"), os.NewFile(uintptr(fds[1]), "peer")
		raw, err := own.SyscallConn()
		require.NoError(t, err)
		go func() {
			_, _ = peer.WriteString("last")
			_ = peer.Close()
		}()
		reader, b := socket.NewReader(raw), make([]byte, 100)
		n, _, err := reader.ReadOrWait(b)
		require.NoError(t, err)
		require.Equal(t, "last", string(b[:n]))
		_, _, err = reader.ReadOrWait(b)
		require.ErrorIs(t, err, io.EOF)
		require.NoError(t, own.Close())
	}
}
