package several

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/sdk/go/datasystem"
	"yr/test/harness"
)

// stream is what a program of one node has of a stream.
type stream struct {
	client   *datasystem.Client
	producer *datasystem.Producer
	consumer *datasystem.Consumer
}

// openStream connects a program on n to a stream, as producer and consumer. A stream whose
// node is on its way back is waited for.
func openStream(t *testing.T, n *harness.Node, name string, o datasystem.StreamOptions) (s stream) {
	t.Helper()
	o.MaxSize = 64 << 20
	client, err := datasystem.Dial(t.Context(), datasystem.Options{Socket: n.Session.Socket})
	require.NoError(t, err)
	t.Cleanup(func() { _ = client.Close() })
	s.client = client
	harness.Eventually(t, "a producer on "+n.Name, func() (bool, string) {
		s.producer, err = client.Producer(t.Context(), name, o)
		return err == nil, yr.CodeOf(err).String()
	})
	s.consumer, err = client.Consumer(t.Context(), name, "of "+n.Name)
	require.NoError(t, err)
	return s
}

// send sends numbers and returns when they are part of the stream.
func (s stream) send(t *testing.T, from, to int) {
	t.Helper()
	for i := from; i < to; i++ {
		require.NoError(t, s.producer.Send(t.Context(), []byte(strconv.Itoa(i))))
	}
	require.NoError(t, s.producer.Flush(t.Context()))
}

// receive takes numbers, which must be these in this order.
func (s stream) receive(t *testing.T, from, to int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), harness.Patience)
	defer cancel()
	for from < to {
		got, err := s.consumer.Receive(ctx, 1, to-from)
		require.NoError(t, err)
		require.NotEmpty(t, got, "lost: from %d on", from)
		for _, e := range got {
			require.Equal(t, strconv.Itoa(from), string(e.Data), "lost, or there twice")
			from++
		}
		require.NoError(t, s.consumer.Ack(got[len(got)-1].ID))
	}
}

// TestStreamsWhoseNodeLosesPower: what is in memory is gone and its users know, what is on
// disk comes back with the node, and nothing acknowledged is lost or there twice.
func TestStreamsWhoseNodeLosesPower(t *testing.T) {
	t.Parallel()
	c := harness.StartComputer(t, 1, 2)
	a, b, third := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	durable := datasystem.StreamOptions{Durable: true}

	seat := openStream(t, b, "orders", durable)
	there, clicks := openStream(t, third, "orders", durable), openStream(t, b, "clicks", datasystem.StreamOptions{})
	far := openStream(t, a, "clicks", datasystem.StreamOptions{})
	seat.send(t, 0, 1000)
	there.send(t, 1000, 2000)
	for _, s := range []stream{seat, there} {
		s.receive(t, 0, 1500)
	}
	far.send(t, 0, 10)
	clicks.receive(t, 0, 10)
	harness.Eventually(t, "both acknowledgements in the journal", func() (bool, string) {
		files, _ := filepath.Glob(filepath.Join(b.Session.DataDir, "streams", "*", "*.log"))
		return slices.ContainsFunc(files, func(path string) bool {
			journal, _ := os.ReadFile(path)
			return bytes.Contains(journal, []byte(`{"of b":1500,"of c":1500}`))
		}), fmt.Sprint(files)
	})

	b.PowerOff()
	c.GiveUp(b)
	began := time.Now()
	for _, s := range []stream{there, far} {
		_, err := s.consumer.Receive(t.Context(), 1000, 1000)
		for err == nil { // what had been fetched before
			_, err = s.consumer.Receive(t.Context(), 1000, 1000)
		}
		require.Contains(t, []yr.Code{yr.StreamWorkerLost, yr.Communication}, yr.CodeOf(err), "%v", err)
	}
	t.Logf("the consumers knew after %v", time.Since(began))

	far = openStream(t, a, "clicks", datasystem.StreamOptions{})
	far.send(t, 0, 10)
	far.receive(t, 0, 10)
	_, err := there.client.Producer(t.Context(), "orders", datasystem.StreamOptions{Durable: true, MaxSize: 64 << 20})
	require.Equal(t, yr.StreamWorkerLost, yr.CodeOf(err), "nobody takes the name of what is on a disk: %v", err)

	c.Again(b)
	there = openStream(t, third, "orders", durable)
	there.receive(t, 1500, 2000)
	there.send(t, 2000, 2100)
	seat = openStream(t, b, "orders", durable)
	seat.receive(t, 1500, 2100)
	there.receive(t, 2000, 2100)
}
