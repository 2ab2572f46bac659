package descriptors

import (
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"yr/pkg/yr"
)

const testLimit = 128

func withFewDescriptors(t *testing.T, test func(*testing.T)) {
	var was unix.Rlimit
	require.NoError(t, unix.Getrlimit(unix.RLIMIT_NOFILE, &was))
	require.NoError(t, unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: testLimit, Max: was.Max}))
	defer func() { require.NoError(t, unix.Setrlimit(unix.RLIMIT_NOFILE, &was)) }()
	synctest.Test(t, func(t *testing.T) {
		started = time.Now().Add(-time.Hour)
		clear(local)
		clear(remote)
		test(t)
	})
}

func newFile(t *testing.T) *os.File {
	f, err := os.Open(os.DevNull)
	require.NoError(t, err)
	t.Cleanup(func() { _ = f.Close() })
	return f
}

func TestRemoteClientsGetHalfOfTheDescriptors(t *testing.T) {
	withFewDescriptors(t, func(t *testing.T) {
		busy, idle, own := newFile(t), newFile(t), newFile(t)
		AddLocal(own)
		AddRemote(idle)
		for range testLimit/2 - 1 {
			AddRemote(busy).SetIdle(false)
		}
		require.Nil(t, AddRemote(busy), "the idle client may be about to send a request")
		time.Sleep(minIdle)
		last := AddRemote(busy)
		require.NotNil(t, last)
		last.Remove()
		require.NotNil(t, AddRemote(busy))
		require.ErrorIs(t, idle.Close(), os.ErrClosed)
		require.NoError(t, busy.Close())
		require.NoError(t, own.Close())
	})
}

func TestIdleClientsMakeRoomForWorkers(t *testing.T) {
	withFewDescriptors(t, func(t *testing.T) {
		client := AddLocal(newFile(t))
		client.SetIdle(false)
		for hasFree(ForWorker) {
			newFile(t)
		}
		time.Sleep(minIdle)
		require.ErrorIs(t, Check("start worker", ForWorker), yr.ResourceNotEnough)
		client.SetIdle(true)
		time.Sleep(minIdle)
		require.NoError(t, Check("start worker", ForWorker))
	})
}
