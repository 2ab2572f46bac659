package controller

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
	"yr/pkg/durable/engine"
	"yr/workloads/tasks"
)

func TestTheDirectoryDoesNotKeepEveryDeletedQueue(t *testing.T) {
	ctx, records := t.Context(), engine.NewMemory()
	require.NoError(t, records.Open(ctx))
	defer records.Close(ctx)
	d := newDirectory(records)
	const queues tasks.Queue = maxCachedQueues + 100
	for q := range queues {
		_, err := durable.Put(ctx, records, queueKey(q), directoryEntry(&tasks.Function{Project: "p", Queue: q}))
		require.NoError(t, err)
		f, err := d.find(ctx, q)
		require.NoError(t, err)
		require.Equal(t, q, f.Queue)
		require.NoError(t, durable.Delete(ctx, records, queueKey(q)))
	}
	cached := 0
	for q := range queues {
		f, err := d.find(ctx, q)
		require.NoError(t, err)
		if f != nil {
			cached++
		}
	}
	require.Equal(t, maxCachedQueues, cached)
}
