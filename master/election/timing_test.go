package election_test

// These tests run on virtual time, so they can say how long each step takes.

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/master/election"
	"yr/pkg/cluster"
	"yr/pkg/cluster/inprocess"
)

// slowWrites is a store whose writes take time. As in etcd, reading and renewing
// a lease write nothing.
type slowWrites struct {
	cluster.KV
	delay time.Duration
}

func (s slowWrites) wait(ctx context.Context) {
	select {
	case <-time.After(s.delay):
	case <-ctx.Done():
	}
}

func (s slowWrites) Grant(ctx context.Context, ttl time.Duration) (cluster.LeaseID, error) {
	lease, err := s.KV.Grant(ctx, ttl) // in the worst case the lease runs while its answer is late
	if s.wait(ctx); err != nil {
		return 0, err
	}
	return lease, ctx.Err()
}

func (s slowWrites) Commit(ctx context.Context, conditions []cluster.Condition, writes []cluster.Write) (cluster.Outcome, error) {
	s.wait(ctx)
	return s.KV.Commit(ctx, conditions, writes)
}

func (s slowWrites) Revoke(ctx context.Context, lease cluster.LeaseID) error {
	s.wait(ctx)
	return s.KV.Revoke(ctx, lease)
}

// requireLeadsFor checks that v leads in one term without a gap.
func requireLeadsFor(t *testing.T, v *voter, d time.Duration) {
	t.Helper()
	term, _ := v.Leading()
	for began := time.Now(); time.Since(began) < d; time.Sleep(10 * time.Millisecond) {
		now, ok := v.Leading()
		require.True(t, ok && now == term, "after %v", time.Since(began))
	}
}

func TestSlowWritesElectALeaderThatStays(t *testing.T) {
	for _, delay := range []time.Duration{400 * time.Millisecond, 600 * time.Millisecond, 950 * time.Millisecond} {
		t.Run(fmt.Sprint(delay), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				kv := slowWrites{inprocess.New(), delay}
				voters := []*voter{stand(t, kv, "m0"), stand(t, kv, "m1"), stand(t, kv, "m2")}
				requireLeadsFor(t, agreed(t, 15*time.Second, voters), time.Minute)
			})
		})
	}
}

func TestALeaderOutlastsTheStoreOnlyWhileItIsFollowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv := inprocess.New()
		voters := []*voter{stand(t, kv, "m0"), stand(t, kv, "m1")}
		first := agreed(t, time.Second, voters)
		term, _ := first.Leading()
		first.followed.Store(true)
		kv.Pause(true)
		requireLeadsFor(t, first, time.Minute)

		first.followed.Store(false)
		time.Sleep(election.Overlap - time.Duration(first.within.Load()))
		_, ok := first.Leading()
		require.False(t, ok, "it would overlap with a successor for too long")

		kv.Pause(false)
		later, _ := agreed(t, 5*time.Second, voters).Leading()
		require.Greater(t, later, term)
	})
}

func TestALeaderThatResignsIsFollowedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv := inprocess.New()
		first := agreed(t, time.Second, []*voter{stand(t, kv, "m0")})
		second := stand(t, kv, "m1")
		synctest.Wait()
		require.NoError(t, first.Close(t.Context()))
		agreed(t, 100*time.Millisecond, []*voter{second})
	})
}
