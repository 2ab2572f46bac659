package datasystem

import (
	"bytes"
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/edition"
	"yr/pkg/yr"
	"yr/test/harness"
	"yr/test/harness/fault"
)

func dial(t testing.TB, c *harness.Cluster) *Client {
	t.Helper()
	client, err := Dial(t.Context(), Options{Socket: c.Session.Socket, Edition: string(edition.Newest)})
	require.NoError(t, err)
	t.Cleanup(func() { _ = client.Close() })
	return client
}

func TestAClosedClientSaysSo(t *testing.T) {
	c := dial(t, harness.Start(t))
	require.NotEmpty(t, c.Node().Name)
	require.NoError(t, c.Close())
	require.NoError(t, c.Close())
	require.ErrorIs(t, c.Set(t.Context(), "key", nil), ErrClosed)
}

func TestViewsKeepTheirBytesAfterClose(t *testing.T) {
	cluster, want := harness.Start(t), bytes.Repeat([]byte{1}, 2<<20)
	reader, other := dial(t, cluster), dial(t, cluster)
	require.NoError(t, reader.Set(t.Context(), "own", want))
	require.NoError(t, other.Set(t.Context(), "other", want))
	views, err := reader.GetMany(t.Context(), []string{"own", "other"})
	require.NoError(t, err)
	defer views.Release()

	require.NoError(t, reader.Close())
	require.NoError(t, other.Delete(t.Context(), "own", "other"))
	harness.Eventually(t, "both values are freed", func() (bool, string) {
		f, err := cluster.Footprint()
		return err == nil && f["store_live_bytes"] == 0, fmt.Sprint(f, err)
	})
	for _, key := range []string{"own", "other"} {
		require.NoError(t, other.Set(t.Context(), key, make([]byte, len(want))))
	}
	for _, view := range views {
		require.True(t, bytes.Equal(want, view.Bytes()))
	}
}

func TestAnUnacknowledgedElementKeepsItsBytesThroughACrashOfTheDaemon(t *testing.T) {
	cluster, want := harness.Start(t), bytes.Repeat([]byte{1}, 2<<20)
	reader, writer := dial(t, cluster), dial(t, cluster)
	consumer, err := reader.Consumer(t.Context(), "stream", "reader")
	require.NoError(t, err)
	producer, err := writer.Producer(t.Context(), "stream", StreamOptions{})
	require.NoError(t, err)
	require.NoError(t, producer.Send(t.Context(), want))
	got, err := consumer.Receive(t.Context(), 1, 1)
	require.NoError(t, err)
	require.NoError(t, writer.Close())
	harness.Eventually(t, "the writer has left, so no recovery waits for it", func() (bool, string) {
		f, err := cluster.Footprint()
		return err == nil && f["sessions"] == 1, fmt.Sprint(f, err)
	})

	daemon := cluster.Child()
	require.NoError(t, syscall.Kill(daemon, syscall.SIGKILL))
	cluster.Restarted(daemon)
	require.NoError(t, reader.Set(t.Context(), "resumed", want))
	changed := func() bool { return !bytes.Equal(want, got[0].Data) } // the daemon frees unclaimed memory in the background
	require.Never(t, changed, 500*time.Millisecond, 50*time.Millisecond)
}

func TestAReceiveThatACrashInterruptsSaysToOpenTheConsumerAgain(t *testing.T) {
	cluster := harness.Start(t)
	client := dial(t, cluster)
	consumer, err := client.Consumer(t.Context(), "stream", "reader")
	require.NoError(t, err)
	daemon := cluster.Child()
	require.NoError(t, fault.Pause(daemon))
	crash := time.AfterFunc(100*time.Millisecond, func() { _ = syscall.Kill(daemon, syscall.SIGKILL) })
	defer crash.Stop()
	_, err = consumer.Receive(t.Context(), 1, 1)
	require.Equal(t, yr.StreamWorkerLost, yr.CodeOf(err), "%v", err)
	cluster.Restarted(daemon)
	_, err = client.Consumer(t.Context(), "stream", "reader")
	require.NoError(t, err)
}
