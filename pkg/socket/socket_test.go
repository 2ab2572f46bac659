package socket_test

import (
	"os"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"yr/pkg/socket"
)

func TestWhoWaitsIsRousedForBytesThatCameWhileMuted(t *testing.T) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	require.NoError(t, err)
	first, peer := os.NewFile(uintptr(fds[0]), "first"), os.NewFile(uintptr(fds[1]), "peer")
	defer peer.Close()
	raw, err := first.SyscallConn()
	require.NoError(t, err)
	s, err := socket.New(raw)
	require.NoError(t, err)
	defer s.Close()
	require.NoError(t, first.Close())

	for i := range 2000 {
		woke := make(chan struct{})
		go func() {
			s.Wait()
			close(woke)
		}()
		runtime.Gosched()
		muted := i%2 == 1
		if muted {
			s.Mute()
		}
		_, err := peer.Write([]byte{1})
		require.NoError(t, err)
		if muted {
			s.Unmute()
			s.WakeIfReadable()
		}
		select {
		case <-woke:
		case <-time.After(10 * time.Second):
			t.Fatalf("byte %d woke nobody", i)
		}
		n, err := s.TryRead(make([]byte, 2))
		require.NoError(t, err)
		require.Equal(t, 1, n)
	}
}
