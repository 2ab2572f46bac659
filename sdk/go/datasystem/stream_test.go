package datasystem

import (
	"context"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/test/harness"
)

func text(elements []Element) (list []string) {
	for _, e := range elements {
		list = append(list, fmt.Sprintf("%d:%s", e.ID, e.Data))
	}
	return list
}

func TestStreams(t *testing.T) {
	cluster := harness.Start(t)
	one, other := dial(t, cluster), dial(t, cluster)

	t.Run("every subscription gets every element", func(t *testing.T) {
		p, err := one.Producer(t.Context(), "all", StreamOptions{})
		require.NoError(t, err)
		a, err := one.Consumer(t.Context(), "all", "a")
		require.NoError(t, err)
		b, err := other.Consumer(t.Context(), "all", "b")
		require.NoError(t, err)
		for _, e := range []string{"x", "y", "z"} {
			require.NoError(t, p.Send(t.Context(), []byte(e)))
		}
		for _, c := range []*Consumer{a, b} {
			got, err := c.Receive(t.Context(), 3, 3)
			require.NoError(t, err)
			require.Equal(t, []string{"1:x", "2:y", "3:z"}, text(got))
			require.NoError(t, c.Ack(3))
			require.Equal(t, yr.ParamInvalid, yr.CodeOf(c.Ack(4)))
		}
		n, err := other.Consumers(t.Context(), "all")
		require.NoError(t, err)
		require.Equal(t, 2, n)
		require.NoError(t, a.Close())
		require.NoError(t, b.Close())
		require.Error(t, one.DeleteStream(t.Context(), "all"))
		require.NoError(t, p.Close())
		require.NoError(t, p.Close())
		require.Equal(t, yr.StreamClosed, yr.CodeOf(p.Send(t.Context(), []byte("x"))))
		require.NoError(t, one.DeleteStream(t.Context(), "all"))
	})

	t.Run("a full stream holds its producer back", func(t *testing.T) {
		p, err := one.Producer(t.Context(), "full", StreamOptions{PageSize: 4096, MaxSize: 64 << 10})
		require.NoError(t, err)
		c, err := other.Consumer(t.Context(), "full", "c")
		require.NoError(t, err)
		sent := 0
		for err == nil {
			if err = p.TrySend(t.Context(), make([]byte, 1000)); err == nil {
				sent++
			}
		}
		require.Equal(t, yr.StoreFull, yr.CodeOf(err))
		require.Equal(t, (64<<10)/1004, sent)
		done := make(chan error)
		go func() { done <- p.Send(context.Background(), make([]byte, 1000)) }()
		got, err := c.Receive(t.Context(), sent, sent)
		require.NoError(t, err)
		require.Len(t, got, sent)
		require.NoError(t, c.Ack(uint64(sent)))
		require.NoError(t, <-done)
	})

	t.Run("a receive returns the elements that are there at its deadline", func(t *testing.T) {
		p, err := one.Producer(t.Context(), "deadline", StreamOptions{})
		require.NoError(t, err)
		c, err := dial(t, cluster).Consumer(t.Context(), "deadline", "c") // This client has mapped no memory yet.
		require.NoError(t, err)
		require.NoError(t, p.Send(t.Context(), []byte("x")))
		require.NoError(t, p.Flush(t.Context()))
		expired, cancel := context.WithTimeout(t.Context(), 0)
		defer cancel()
		got, err := c.Receive(expired, 2, 2)
		require.NoError(t, err)
		require.Equal(t, []string{"1:x"}, text(got))
	})

	t.Run("a consumer that cannot map elements does not skip them", func(t *testing.T) {
		p, err := one.Producer(t.Context(), "unmapped", StreamOptions{})
		require.NoError(t, err)
		c, err := dial(t, cluster).Consumer(t.Context(), "unmapped", "c")
		require.NoError(t, err)
		require.NoError(t, p.Send(t.Context(), []byte("x")))
		require.NoError(t, p.Flush(t.Context()))
		socket := cluster.Session.Socket // Mapping memory needs a new connection.
		require.NoError(t, os.Rename(socket, socket+".away"))
		_, err = c.Receive(t.Context(), 1, 1)
		require.NoError(t, os.Rename(socket+".away", socket))
		require.Error(t, err)
		require.NoError(t, p.Send(t.Context(), []byte("y")))
		got, err := c.Receive(t.Context(), 1, 1)
		require.NoError(t, err)
		require.Equal(t, []string{"1:x"}, text(got))
		got, err = c.Receive(t.Context(), 1, 9)
		require.NoError(t, err)
		require.Equal(t, []string{"2:y"}, text(got))
	})

	t.Run("credit arrives while a producer leases memory", func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), harness.Patience)
		defer cancel()
		c, err := other.Consumer(ctx, "leases", "c")
		require.NoError(t, err)
		p, err := dial(t, cluster).Producer(ctx, "leases", StreamOptions{})
		require.NoError(t, err)
		const count = 60 // Each element causes a grant, and several need a new slab.
		for range count {
			require.NoError(t, p.Send(ctx, make([]byte, 300<<10)))
		}
		got, err := c.Receive(ctx, count, count)
		require.NoError(t, err)
		require.Len(t, got, count)
	})

	t.Run("a question that was given up loses nothing", func(t *testing.T) {
		p, err := one.Producer(t.Context(), "patience", StreamOptions{})
		require.NoError(t, err)
		c, err := one.Consumer(t.Context(), "patience", "c")
		require.NoError(t, err)
		short, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		defer cancel()
		got, err := c.Receive(short, 1, 1)
		require.NoError(t, err)
		require.Empty(t, got, "its time was over")
		given, giveUp := context.WithCancel(t.Context())
		time.AfterFunc(20*time.Millisecond, giveUp)
		_, err = c.Receive(given, 1, 1)
		require.ErrorIs(t, err, context.Canceled)
		require.NoError(t, p.Send(t.Context(), []byte("x")))
		got, err = c.Receive(t.Context(), 1, 1)
		require.NoError(t, err)
		require.Equal(t, []string{"1:x"}, text(got))
	})

	t.Run("large elements", func(t *testing.T) {
		p, err := one.Producer(t.Context(), "large", StreamOptions{})
		require.NoError(t, err)
		c, err := other.Consumer(t.Context(), "large", "c")
		require.NoError(t, err)
		sizes := []int{1, 65535, 65536, 3 << 20, 2}
		for i, n := range sizes {
			e := make([]byte, n)
			e[n-1] = byte(i + 1)
			require.NoError(t, p.Send(t.Context(), e))
		}
		got, err := c.Receive(t.Context(), len(sizes), len(sizes))
		require.NoError(t, err)
		for i, n := range sizes {
			require.Len(t, got[i].Data, n)
			require.Equal(t, byte(i+1), got[i].Data[n-1])
		}
	})
}

// Elements of 128 bytes from one session to another.
func BenchmarkStream(b *testing.B) { benchmarkStream(b, StreamOptions{}) }

// The same, each on disk before it is acknowledged or received.
func BenchmarkDurableStream(b *testing.B) { benchmarkStream(b, StreamOptions{Durable: true}) }

func benchmarkStream(b *testing.B, o StreamOptions) {
	cluster := harness.Start(b)
	from, to := dial(b, cluster), dial(b, cluster)
	p, err := from.Producer(b.Context(), "bench", o)
	require.NoError(b, err)
	c, err := to.Consumer(b.Context(), "bench", "c")
	require.NoError(b, err)
	element := make([]byte, 128)
	b.SetBytes(int64(len(element)))
	b.ResetTimer()
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		for range b.N {
			if err := p.Send(context.Background(), element); err != nil {
				panic(err)
			}
		}
		if err := p.Flush(context.Background()); err != nil {
			panic(err)
		}
	}()
	for got := 0; got < b.N; {
		elements, err := c.Receive(b.Context(), 1, 1<<20)
		if err != nil {
			b.Fatal(err)
		}
		got += len(elements)
		if err := c.Ack(elements[len(elements)-1].ID); err != nil {
			b.Fatal(err)
		}
	}
	<-sent
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "elements/s")
}
