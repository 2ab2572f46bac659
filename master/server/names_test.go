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
	afterNext *atomic.Pointer[func()] // runs once, between a commit and its response
}

func (kv electingKV) Commit(ctx context.Context, c []cluster.Condition, w []cluster.Write) (cluster.Outcome, error) {
	if after := kv.afterNext.Swap(nil); after != nil {
		defer (*after)()
	}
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

func TestANodeThatLeavesWhileItReplacesARecordLeavesTheOldOne(t *testing.T) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		staying, leaving, ctx := w.join("a"), w.join("b"), t.Context()
		pass(5 * time.Second)
		_, _, err := staying.Names().Claim(ctx, "", "", "x", []byte("old"))
		require.NoError(t, err)

		left := make(chan error, 1)
		w.afterCommit.Store(new(func() { left <- leaving.Leave(ctx) }))
		_, err = leaving.Names().Replace(ctx, "", "", "x", []byte("old"), []byte("new"))
		require.Error(t, err)
		require.NoError(t, <-left)

		record, _, err := staying.Names().Find(ctx, "", "", "x")
		require.NoError(t, err)
		require.Equal(t, "old", string(record))
	})
}
