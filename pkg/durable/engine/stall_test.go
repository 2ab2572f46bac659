package engine

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
	pb "yr/pkg/durable/durablepb"
)

// freeze stalls the voter's disk until thaw is called or the test ends.
func (v *voter) freeze() (thaw func()) {
	v.frozen.Lock()
	thaw = sync.OnceFunc(v.frozen.Unlock)
	v.of.t.Cleanup(thaw)
	return thaw
}

func TestALeaderWithAStalledDiskIsReplacedAndReturns(t *testing.T) {
	t.Parallel()
	c := openCluster(t, 3, quickElections)
	client := c.client("a")
	before := must(durable.Put(t.Context(), client, "stock", []byte("11")))
	stalled := c.leader()
	thaw := stalled.freeze()

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	during := must(durable.Put(ctx, client, "stock", []byte("12")))
	require.Equal(t, before+1, during, "the repeated write is applied once")
	c.eventually("the withdrawal", func() bool {
		_, leads := stalled.Leading()
		return stalled.Disk().Withdrawn && !leads
	})
	_, _, err := stalled.Get(ctx, "stock")
	require.ErrorIs(t, err, durable.ErrNotLeader)

	thaw()
	c.eventually("the return", func() bool {
		return stalled.Disk() == DiskState{} && durable.Revision(stalled.fsm.m.revision.Load()) == during
	})
	require.NoError(t, stalled.Check(ctx))
}

func TestALeaderThatNoHealthyMajorityCanReplaceKeepsServingReads(t *testing.T) {
	t.Parallel()
	for name, voters := range map[string]int{"alone": 1, "two of three are stalled": 3} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := openCluster(t, voters, nil)
			leader := c.leader()
			must(durable.Put(t.Context(), leader, "stock", []byte("11")))
			if voters > 1 {
				c.followers()[0].freeze()
			}
			thaw := leader.freeze()
			c.eventually("a stall of the idle disk", func() bool { return leader.Disk().Stalled > stallAfter+healthyWithin })

			require.False(t, leader.Disk().Withdrawn)
			r, _, err := leader.Get(t.Context(), "stock")
			require.NoError(t, err)
			require.Equal(t, "11", string(r.Value))
			txn := durable.Txn{Do: []durable.Write{put("stock", "12")}}
			err = failureError(applyRequest(t.Context(), leader.Group, &pb.ApplyRequest{}, txn).Failure)
			require.ErrorIs(t, err, durable.ErrUnavailable)
			require.ErrorContains(t, err, leader.options.Dir)

			thaw()
			must(durable.Put(t.Context(), c.client("a"), "stock", []byte("12")))
		})
	}
}

func TestManyShortSyncsAreNoStall(t *testing.T) {
	var timer syncTimer
	for range 3 {
		began := timer.begin()
		require.Zero(t, timer.check(time.Second))
		require.Equal(t, time.Second, timer.check(time.Second))
		timer.end(began)
	}
	require.Zero(t, timer.check(time.Second))
	require.Zero(t, timer.check(time.Second), "nor is an idle disk")
}
