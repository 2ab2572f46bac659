package server_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/cluster"
	"yr/pkg/yr"
)

// electingKV reports an election for its next commits. The last of them is applied all the same.
type electingKV struct {
	cluster.KV
	elections *atomic.Int32
}

func (kv electingKV) Commit(ctx context.Context, c []cluster.Condition, w []cluster.Write) (cluster.Outcome, error) {
	if kv.elections.Load() == 0 {
		return kv.KV.Commit(ctx, c, w)
	}
	if kv.elections.Add(-1) == 0 {
		_, _ = kv.KV.Commit(ctx, c, w)
	}
	return cluster.Outcome{}, yr.Wrap("write the registry", yr.Communication, cluster.ErrElection)
}

func TestAnElectionInTheRegistryFailsNoChangeOfAName(t *testing.T) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		names, ctx := w.join("a").Names(), t.Context()
		pass(5 * time.Second)

		w.elections.Store(2)
		_, claimed, err := names.Claim(ctx, "", "", "x", []byte("first"))
		require.NoError(t, err)
		require.True(t, claimed)

		w.elections.Store(2)
		replaced, err := names.Replace(ctx, "", "", "x", []byte("first"), []byte("second"))
		require.NoError(t, err)
		require.True(t, replaced)

		w.elections.Store(2)
		require.NoError(t, names.Drop(ctx, "", "", "x", []byte("second")))
		_, found, err := names.Find(ctx, "", "", "x")
		require.NoError(t, err)
		require.False(t, found)
	})
}
