package route_test

import (
	"context"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/sdk/go/datasystem"
	"yr/sdk/go/session"
)

// client is a program on a node that uses streams.
func (n *node) client() *datasystem.Client {
	n.t.Helper()
	var to session.Node = n
	if n.socket != "" {
		to = &session.Local{Socket: n.socket}
	}
	s := session.New(session.Options{Node: to, Hello: session.Hello(yr.RoleData, "", "")})
	c := datasystem.Over(s)
	require.NoError(n.t, s.Open(n.t.Context()))
	n.t.Cleanup(func() { _ = c.Close() })
	return c
}

// Connect and Map make the node a session.Node of the Go client.
func (n *node) Connect(context.Context) (io.ReadWriteCloser, error) { return n.connect() }

func (n *node) Map(_ context.Context, m *wirepb.MapRequest) (int, error) {
	f, err := n.current().MapSegment(m)
	if err != nil {
		return -1, err
	}
	defer f.Close()
	return unix.FcntlInt(f.Fd(), unix.F_DUPFD_CLOEXEC, 0)
}

func produce(t *testing.T, c *datasystem.Client, stream string, o datasystem.StreamOptions) *datasystem.Producer {
	t.Helper()
	if o.MaxSize == 0 {
		o.MaxSize = 16 << 20
	}
	p, err := c.Producer(t.Context(), stream, o)
	require.NoError(t, err)
	return p
}

func subscribe(t *testing.T, c *datasystem.Client, stream, name string) *datasystem.Consumer {
	t.Helper()
	s, err := c.Consumer(t.Context(), stream, name)
	require.NoError(t, err)
	return s
}

// receive takes exactly n elements and acknowledges them.
func receive(t *testing.T, c *datasystem.Consumer, n int) (list []string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	for len(list) < n {
		got, err := c.Receive(ctx, 1, n-len(list))
		require.NoError(t, err)
		require.NotEmpty(t, got, "%d of %d elements came", len(list), n)
		for _, e := range got {
			list = append(list, string(e.Data))
		}
		require.NoError(t, c.Ack(got[len(got)-1].ID))
	}
	return list
}

func TestAStreamIsTheSameFromEveryNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := newLab(t, cores(1), cores(1), cores(1))
		a, b, c := nodes[0].client(), nodes[1].client(), nodes[2].client()
		here := subscribe(t, a, "jobs", "here")
		there := subscribe(t, c, "jobs", "there")
		p := produce(t, b, "jobs", datasystem.StreamOptions{})
		var want []string
		for i := range 5000 {
			want = append(want, fmt.Sprintf("element %d", i))
			require.NoError(t, p.Send(t.Context(), []byte(want[i])))
		}
		require.Equal(t, want, receive(t, here, len(want)))
		require.Equal(t, want, receive(t, there, len(want)))

		second := produce(t, c, "jobs", datasystem.StreamOptions{})
		for _, client := range []*datasystem.Client{a, b, c} {
			producers, err := client.Producers(t.Context(), "jobs")
			require.NoError(t, err)
			consumers, err := client.Consumers(t.Context(), "jobs")
			require.NoError(t, err)
			require.Equal(t, []int{2, 2}, []int{producers, consumers})
		}
		require.NoError(t, p.Close())
		require.NoError(t, here.Close())
		require.NoError(t, there.Close())
		require.Equal(t, yr.StreamInUse, yr.CodeOf(a.DeleteStream(t.Context(), "jobs")), "a producer on another node")
		require.NoError(t, second.Close())
		require.NoError(t, b.DeleteStream(t.Context(), "jobs"))
		require.Equal(t, yr.ObjectNotFound, yr.CodeOf(a.DeleteStream(t.Context(), "jobs")))
		subscribe(t, c, "jobs", "again")
		n, err := a.Consumers(t.Context(), "jobs")
		require.NoError(t, err)
		require.Equal(t, 1, n, "the stream lives on another node now")
	})
}

func TestLargeElementsCrossNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := newLab(t, cores(1), cores(1))
		seat, other := nodes[0].client(), nodes[1].client()
		there := subscribe(t, other, "large", "there")
		back := produce(t, other, "large", datasystem.StreamOptions{MaxSize: 60 << 20})
		here := subscribe(t, seat, "large", "here")
		var want []string
		for i, size := range []int{10, 70_000, 17 << 20, 3} {
			e := make([]byte, size)
			e[size-1] = byte('a' + i)
			want = append(want, string(e))
			require.NoError(t, back.Send(t.Context(), e))
		}
		for _, c := range []*datasystem.Consumer{here, there} {
			for i, got := range receive(t, c, len(want)) {
				require.True(t, want[i] == got, "element %d of %d bytes came as %d others", i, len(want[i]), len(got))
			}
		}
	})
}

func TestAFullStreamHoldsProducersOfOtherNodesBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := newLab(t, cores(1), cores(1))
		seat, other := nodes[0].client(), nodes[1].client()
		c := subscribe(t, seat, "full", "c")
		p := produce(t, other, "full", datasystem.StreamOptions{PageSize: 4096, MaxSize: 64 << 10})
		sent := 0
		var err error
		for err == nil {
			if err = p.TrySend(t.Context(), make([]byte, 1000)); err == nil {
				sent++
			}
		}
		require.Equal(t, yr.StoreFull, yr.CodeOf(err))
		require.Equal(t, (64<<10)/1004, sent)
		done := make(chan error)
		go func() { done <- p.Send(context.Background(), make([]byte, 1000)) }()
		receive(t, c, sent)
		require.NoError(t, <-done)
	})
}

func TestTheEndOfANodeIsToldToWhoUsedItsStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lab, nodes := newLab(t, cores(1), cores(1), cores(1))
		seat, other, third := nodes[0].client(), nodes[1].client(), nodes[2].client()
		first := subscribe(t, seat, "s", "first")
		p, c := produce(t, other, "s", datasystem.StreamOptions{}), subscribe(t, third, "s", "c")
		require.NoError(t, p.Send(t.Context(), []byte("x")))
		require.Equal(t, []string{"x"}, receive(t, first, 1))
		waiting := make(chan error)
		require.Equal(t, []string{"x"}, receive(t, c, 1))
		go func() {
			_, err := c.Receive(context.Background(), 1, 1)
			waiting <- err
		}()
		lab.kill(nodes[0])
		require.NotEqual(t, yr.OK, yr.CodeOf(<-waiting))
		require.Eventually(t, func() bool {
			return yr.CodeOf(p.Send(t.Context(), []byte("y"))) == yr.StreamWorkerLost
		}, 10*time.Second, time.Millisecond)

		again := subscribe(t, third, "s", "c")
		p = produce(t, other, "s", datasystem.StreamOptions{})
		require.NoError(t, p.Send(t.Context(), []byte("z")))
		require.Equal(t, []string{"z"}, receive(t, again, 1), "the stream has begun anew on a node that lives")
	})
}

func TestTheEndOfANodeClosesItsEndpoints(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lab, nodes := newLab(t, cores(1), cores(1))
		seat, other := nodes[0].client(), nodes[1].client()
		p := produce(t, seat, "s", datasystem.StreamOptions{})
		produce(t, other, "s", datasystem.StreamOptions{})
		subscribe(t, other, "s", "c")
		lab.kill(nodes[1])
		n, err := seat.Producers(t.Context(), "s")
		require.NoError(t, err)
		require.Equal(t, 1, n)
		require.NoError(t, p.Close())
		require.NoError(t, seat.DeleteStream(t.Context(), "s"))
	})
}

// BenchmarkStream sends a thousand small elements a round and receives them, on the node
// of the stream and from another one.
func BenchmarkStream(b *testing.B) {
	const batch = 1000
	for _, where := range []string{"home", "other"} {
		b.Run(where, func(b *testing.B) {
			_, nodes := newLab(b, cores(1), cores(1))
			at := nodes[0].client()
			p, err := at.Producer(b.Context(), "bench", datasystem.StreamOptions{MaxSize: 16 << 20})
			require.NoError(b, err)
			if where == "other" {
				at = nodes[1].client()
			}
			c, err := at.Consumer(b.Context(), "bench", "c")
			require.NoError(b, err)
			element := make([]byte, 100)
			ctx, cancel := context.WithTimeout(b.Context(), time.Minute)
			defer cancel()
			b.ReportAllocs()
			for b.Loop() {
				for range batch {
					require.NoError(b, p.Send(ctx, element))
				}
				for left := batch; left > 0; {
					got, err := c.Receive(ctx, left, left)
					require.NoError(b, err)
					left -= len(got)
					require.NoError(b, c.Ack(got[len(got)-1].ID))
				}
			}
		})
	}
}
