package tests

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/sdk/go/yr"
)

func TestTheArgumentsOfALongQueueLeaveTheDaemonsHeap(t *testing.T) {
	const calls, size = 1000, 60_000
	cluster := start(t)
	ctx, client := open(t, yr.Options{Socket: cluster.Session.Socket})
	journal := newJournal(t)
	held := yr.Func2(client, Hold).Call(ctx, journal, 1)
	var results []yr.Future[int]
	for range calls {
		results = append(results, yr.Func2(client, TotalLength).CallWith(ctx, held, yr.Value(pattern(size))))
	}
	require.Equal(t, 3, get(t, yr.Func2(client, Add).Call(ctx, 1, 2)), "the daemon has read all calls")
	nodes, err := cluster.API().Nodes(ctx)
	require.NoError(t, err)
	require.GreaterOrEqual(t, nodes[0].Store.Live, uint64(calls*size-33<<20))
	journal.note("proceed")
	for _, result := range results {
		require.Equal(t, size+1, get(t, result))
	}
}
