package socket

import (
	"bytes"
	"crypto/rand"
	"io"
	"net"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// rawPair returns a connection with raw calls, also under the race detector, and its ordinary peer.
func rawPair(t *testing.T) (*rawConn, net.Conn) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	require.NoError(t, err)
	require.NoError(t, unix.SetsockoptInt(fds[0], unix.SOL_SOCKET, unix.SO_SNDBUF, 4096)) // so that writes are partial
	var ends [2]net.Conn
	for i, fd := range fds {
		file := os.NewFile(uintptr(fd), "end")
		ends[i], err = net.FileConn(file)
		require.NoError(t, err)
		require.NoError(t, file.Close())
		t.Cleanup(func() { _ = ends[i].Close() })
	}
	raw, err := ends[0].(*net.UnixConn).SyscallConn()
	require.NoError(t, err)
	return &rawConn{Conn: ends[0], raw: raw}, ends[1]
}

func TestRawCallsCarryBytesInBothDirectionsAtOnce(t *testing.T) {
	sent := make([]byte, 4*maxRawBytes)
	_, _ = rand.Read(sent)
	for _, size := range []int{1000, maxRawBytes, maxRawBytes + 1} {
		c, peer := rawPair(t)
		go func() {
			defer peer.Close()
			_, _ = io.CopyN(peer, peer, int64(len(sent)))
		}()
		go func() {
			for part := range slices.Chunk(sent, size) {
				if n, err := c.Write(part); n != len(part) || err != nil {
					_ = c.Close() // fails the reader
				}
			}
		}()
		got, err := io.ReadAll(c)
		require.NoError(t, err)
		require.True(t, bytes.Equal(sent, got), "in parts of %d bytes", size)
	}
}

func TestRawCallsFailAsPackageNetDoes(t *testing.T) {
	c, peer := rawPair(t)
	b := []byte{1}
	fails := func(op string, call func([]byte) (int, error), cause error) {
		t.Helper()
		n, err := call(b)
		require.Zero(t, n)
		require.ErrorIs(t, err, cause)
		var failed *net.OpError
		require.ErrorAs(t, err, &failed)
		require.Equal(t, op, failed.Op)
	}
	require.NoError(t, c.SetDeadline(time.Unix(1, 0)))
	fails("read", c.Read, os.ErrDeadlineExceeded)
	fails("write", c.Write, os.ErrDeadlineExceeded)
	require.NoError(t, c.SetDeadline(time.Time{}))

	_, err := c.Write(b)
	require.NoError(t, err)
	require.NoError(t, peer.Close())
	fails("read", c.Read, unix.ECONNRESET)
	fails("write", c.Write, unix.EPIPE)
	require.NoError(t, c.Close())
	fails("read", c.Read, net.ErrClosed)
}
