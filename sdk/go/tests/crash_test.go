package tests

import (
	"context"
	"fmt"
	"iter"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/sdk/go/yr"
	"yr/test/harness"
	"yr/test/harness/fault"
)

func crash(t *testing.T, c *harness.Cluster) {
	child := c.Child()
	require.NoError(t, syscall.Kill(child, syscall.SIGKILL))
	c.Restarted(child)
}

func TestWhatACrashedDaemonHasNotReadIsRepeated(t *testing.T) {
	c := start(t)
	ctx, client := open(t, yr.Options{Socket: c.Session.Socket})
	unread, running, items := newJournal(t), newJournal(t), newJournal(t)
	hold := yr.Func2(client, Hold, yr.InvokeOptions{Concurrency: 3, MaxInstances: 1})
	warm := newJournal(t)
	warm.note("proceed")
	earlier := hold.Call(ctx, warm, 100_000) // so that the worker has a slab
	require.NoError(t, earlier.Wait(ctx))
	small, large, late := hold.Call(ctx, unread, 10), hold.Call(ctx, unread, 200_000), hold.Call(ctx, running, 300_000)
	nested := yr.Func1(client, Nest).Call(ctx, unread)
	next, stop := iter.Pull2(yr.Range(ctx, yr.Func2(client, Count).Call(ctx, items, 200)))
	defer stop()
	require.NoError(t, unread.await(ctx, "started", 3))
	require.NoError(t, running.await(ctx, "started", 1))
	require.NoError(t, items.await(ctx, "yield", 64))

	child := c.Child()
	require.NoError(t, fault.Pause(child))
	unread.note("proceed")
	require.NoError(t, unread.await(ctx, "dropped", 1))
	inner, err := yr.Put(ctx, client, "of the driver")
	require.NoError(t, err)
	outer, err := yr.Put(ctx, client, inner)
	require.NoError(t, err)
	inner.Release()
	require.NoError(t, syscall.Kill(child, syscall.SIGKILL))
	c.Restarted(child)

	require.Equal(t, pattern(10), get(t, small))
	require.Equal(t, pattern(200_000), get(t, large))
	running.note("proceed")
	require.Equal(t, pattern(300_000), get(t, late))
	require.Equal(t, pattern(100_000), get(t, earlier))
	t.Run("inside a result", func(t *testing.T) { require.Equal(t, "inner", get(t, get(t, nested)[0])) })
	t.Run("inside a put", func(t *testing.T) { require.Equal(t, "of the driver", get(t, get(t, outer))) })
	for want := range 200 {
		item, err, _ := next()
		require.NoError(t, err)
		require.Equal(t, want, item)
	}
	_, err, _ = next()
	require.ErrorIs(t, err, errSoldOut)
	require.Equal(t, []int{3, 1, 200}, []int{unread.count("started"), running.count("started"), items.count("yield")})
}

// countThrough checks that each of many calls runs once and in order, while a fault happens in each round.
func countThrough(ctx context.Context, t *testing.T, client *yr.Client, rounds int, fault func()) {
	counter, err := yr.Create2(ctx, client, NewCounter, newJournal(t), 0)
	require.NoError(t, err)
	next, count := yr.Method1(counter, (*Counter).Next), 0
	prefixes := [][]byte{nil, nil, nil, pattern(100), pattern(30_000), pattern(300_000)}
	for range rounds {
		calls := make(chan yr.Future[[]byte], 100)
		go func() {
			for i := range 300 {
				calls <- next.Call(ctx, prefixes[i%len(prefixes)])
			}
		}()
		for i := range 300 {
			if i == 50 {
				fault()
			}
			count++
			call := <-calls
			got, prefix := get(t, call), prefixes[i%len(prefixes)]
			require.Equal(t, fmt.Sprint(count), string(got[len(prefix):]))
			require.True(t, string(prefix) == string(got[:len(prefix)]), "the bytes of call %d", count)
			call.Release()
		}
	}
}

func TestCallsRunOnceThroughCrashes(t *testing.T) {
	c := start(t)
	ctx, client := open(t, yr.Options{Socket: c.Session.Socket})
	countThrough(ctx, t, client, 2, func() { crash(t, c) })
}

func TestNothingWaitsForANodeThatIsGone(t *testing.T) {
	if !harness.Soak() {
		t.Skip("a remote driver waits for 45 s; set YR_LONG=1")
	}
	c, j := start(t, "--tls=false"), newJournal(t)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	client, err := yr.Open(ctx, yr.Options{Address: c.Address(), Remote: true, Token: c.StoredToken()})
	require.NoError(t, err)
	defer client.Close()
	counter, err := yr.Create2(ctx, client, NewCounter, j, 0)
	require.NoError(t, err)
	held := yr.Method0(counter, (*Counter).Hold).Call(ctx)
	defer c.PowerOff()
	for _, pid := range []int{c.Parent(), c.Child()} {
		_ = syscall.Kill(pid, syscall.SIGKILL) // the child may have ended with its parent
	}
	require.NoError(t, j.await(ctx, "shut down", 1))
	require.ErrorIs(t, held.Wait(ctx), yr.Communication)
}
