package session

import (
	"context"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/test/harness"
	"yr/test/harness/fault"
)

func open(t testing.TB, node Node) *Session {
	t.Helper()
	s := New(Options{Node: node, Hello: Hello(yr.RoleData, "", "")})
	require.NoError(t, s.Open(t.Context()))
	t.Cleanup(s.Close)
	return s
}

func at(c *harness.Cluster) *Local { return &Local{Socket: c.Session.Socket} }

func ping(ctx context.Context, s *Session) error {
	_, err := s.AskAgain(ctx, func(dst []byte, corr uint64) []byte { return wire.AppendEmpty(dst, wire.Ping, corr) }, nil)
	return err
}

func TestASessionOutlivesTheDaemon(t *testing.T) {
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	cluster := harness.Start(t)
	s := open(t, at(cluster))
	require.NoError(t, ping(t.Context(), s))

	before, err := s.Alloc(t.Context(), 1<<20)
	require.NoError(t, err)
	child := cluster.Child()
	require.NoError(t, syscall.Kill(child, syscall.SIGKILL))
	cluster.Restarted(child)
	require.NoError(t, ping(t.Context(), s), "a request waits until the daemon is back")
	require.NoError(t, before.Fill(make([]byte, 1<<20)), "what is being written stays mapped")
	before.Drop()

	after, err := s.Alloc(t.Context(), 1<<20)
	require.NoError(t, err)
	require.NotEqual(t, before.Life(), after.Life(), "slabs end with their connection")
	after.Drop()

	s.Close()
	s.Close()
	require.ErrorIs(t, ping(t.Context(), s), ErrClosed)
}

func TestARequestEndsWithItsContext(t *testing.T) {
	cluster := harness.Start(t)
	s := open(t, at(cluster))
	require.NoError(t, ping(t.Context(), s))
	child := cluster.Child()
	require.NoError(t, fault.Pause(child))
	defer func() { _ = syscall.Kill(child, syscall.SIGCONT) }()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	err := ping(ctx, s)
	require.Equal(t, yr.DeadlineExceeded, yr.CodeOf(err))
	require.ErrorIs(t, err, context.DeadlineExceeded)
	require.NoError(t, syscall.Kill(child, syscall.SIGCONT))
	require.NoError(t, ping(t.Context(), s))
}

func TestEachOfManyWhoAskGetsItsAnswer(t *testing.T) {
	s := open(t, at(harness.Start(t)))
	var all sync.WaitGroup
	for i := range 8 {
		all.Go(func() { // the last ones are alone, and read for themselves
			for range 500 << i / 8 {
				var asked uint64
				a, err := s.Ask(t.Context(), 0, func(dst []byte, corr uint64) []byte {
					asked = corr
					return wire.AppendEmpty(dst, wire.Ping, corr)
				}, nil)
				if !assert.NoError(t, err) || !assert.Equal(t, asked, a.Head.Corr) {
					return
				}
			}
		})
	}
	all.Wait()
}

func TestWhereNoDaemonIs(t *testing.T) {
	for name, node := range map[string]*Local{
		"no socket":  {Socket: "/absent"},
		"no address": {Address: "127.0.0.1:1"},
	} {
		t.Run(name, func(t *testing.T) {
			err := New(Options{Node: node, Hello: Hello(yr.RoleData, "", "")}).Open(t.Context())
			require.Equal(t, yr.InitConnection, yr.CodeOf(err))
			require.ErrorContains(t, err, "yr status")
		})
	}
}

func TestTheSocketOfAnAddress(t *testing.T) {
	cluster := harness.Start(t)
	api := cluster.API()
	defer api.Close()
	nodes, err := api.Nodes(t.Context())
	require.NoError(t, err)
	require.NoError(t, ping(t.Context(), open(t, &Local{Address: nodes[0].Address})))
}

func TestSpaceIsUsedAgain(t *testing.T) {
	s := open(t, at(harness.Start(t)))
	for _, size := range []uint64{5000, 64 << 10, 3 << 20} {
		r, err := s.Alloc(t.Context(), size)
		require.NoError(t, err)
		require.Zero(t, r.Place().Offset%alignment)
		require.Equal(t, size, uint64(len(r.Bytes())))
		other, err := s.Alloc(t.Context(), size)
		require.NoError(t, err)
		require.NotEqual(t, r.Place(), other.Place())
		r.Drop()
		again, err := s.Alloc(t.Context(), size)
		require.NoError(t, err)
		require.Equal(t, r.Place(), again.Place())
		again.Drop()
		other.Drop()
	}
	s.arena.trim(true)
	require.Empty(t, s.arena.slabs)
}

func TestSpaceWastesAnEighthAtMost(t *testing.T) {
	for n := uint64(1); n < 5<<20; n += n/7 + 1 {
		space := spaceOf(n)
		require.GreaterOrEqual(t, space, n)
		require.Zero(t, space%alignment)
		require.LessOrEqual(t, space, max(n+n/8+1, n+alignment))
	}
}
