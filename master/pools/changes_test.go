package pools

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"yr/master/pools/provider"
	"yr/pkg/config"
	"yr/pkg/yr"
)

type settings = map[string]any

var wholePool = settings{"provider": "command", "command": []any{"x"}, "cpus": 1.0, "memory": 2e6, "min": 2.0, "max": 3.0}

func (w *world) change(t *testing.T, action, pool string, s settings) error {
	defer w.sleep(time.Second)
	w.mu.Unlock()
	defer w.mu.Lock()
	return w.Change(t.Context(), yr.PoolChange{Pool: pool, Action: action, Settings: s})
}

func (w *world) reelect(t *testing.T, pools ...config.Pool) {
	w.depose()
	w.elect(t, pools...)
	w.sleep(time.Second)
}

func (w *world) Evict(ctx context.Context, node yr.Node) error { return w.SetDraining(ctx, node, true) }

func (w *world) growth() yr.Growth {
	growth, _ := w.Advise(w, w.demand[0].Shape, true)
	return growth
}

func TestAPauseOutlivesItsLeader(t *testing.T) {
	inWorld(t, 0, func(t *testing.T, w *world) {
		require.NoError(t, w.change(t, yr.PoolPause, "p", nil))
		w.want(2)
		w.reelect(t, w.pool)
		assert.Empty(t, w.started)
		assert.Equal(t, "paused", w.Views()[0].State)
		assert.Equal(t, yr.Growth{Possible: true, Required: true}, w.growth(), "the work waits, and its timeouts run")
		require.NoError(t, w.change(t, yr.PoolResume, "p", nil))
		assert.Len(t, w.started, 2)
		assert.True(t, w.growth().Starting)
	})
}

func TestEmptyingDrainsAndAShutdownDoesNot(t *testing.T) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		name := w.join()
		w.want(1)
		require.NoError(t, w.change(t, yr.PoolEmpty, "p", nil))
		assert.Equal(t, yr.NodeDraining, w.nodes[name].Status)
		assert.Len(t, w.machines, 1)
		require.NoError(t, w.change(t, yr.PoolShutdown, "", nil))
		w.sleep(3 * time.Second)
		assert.Empty(t, w.machines)
		assert.Len(t, w.started, 1)
	})
}

func TestAPoolIsCreatedAndDeletedWithoutAConfiguration(t *testing.T) {
	inWorld(t, 0, func(t *testing.T, w *world) {
		w.reelect(t)
		require.ErrorContains(t, w.change(t, yr.PoolPause, "new", nil), "no such pool")
		require.ErrorContains(t, w.change(t, yr.PoolSet, "new", settings{"max": 1.0}), "pools.new.cpus")
		require.NoError(t, w.change(t, yr.PoolSet, "new", wholePool))
		w.reelect(t)
		assert.Len(t, w.started, 2)
		require.ErrorContains(t, w.change(t, yr.PoolSet, "new", settings{"max": 1.0}), "pools.new.min")
		require.ErrorContains(t, w.change(t, yr.PoolSet, "new", settings{"maks": 1.0}), "maks is unknown")
		require.ErrorContains(t, w.change(t, yr.PoolReset, "new", nil), "yr pools empty new")
		assert.Equal(t, 3, w.Views()[0].Max)
		for _, name := range []string{"ssd", "license"} {
			require.NoError(t, w.change(t, yr.PoolSet, "new", settings{"resources": settings{name: 1.0}}))
		}
		assert.Equal(t, map[string]float64{"CPU": 1000, "Memory": 2e6, "ssd": 1, "license": 1}, w.Views()[0].Resources)
		require.NoError(t, w.change(t, yr.PoolEmpty, "new", nil))
		w.sleep(time.Minute)
		require.NoError(t, w.change(t, yr.PoolReset, "new", nil))
		w.reelect(t)
		assert.Empty(t, w.Views())
		assert.Empty(t, w.machines)
	})
}

func TestStoredChangesStartNothingInAnotherSetting(t *testing.T) {
	inWorld(t, 0, func(t *testing.T, w *world) {
		configured, err := config.ReadPool("p", wholePool)
		require.NoError(t, err)
		w.reelect(t, *configured)
		require.NoError(t, w.change(t, yr.PoolSet, "p", settings{"min": 3.0}))
		assert.Len(t, w.started, 3)
		w.reelect(t)
		assert.Contains(t, w.Views()[0].Problem, "do not fit the configuration")
		w.cluster.ID = "restored"
		w.reelect(t, *configured)
		assert.Equal(t, "paused", w.Views()[0].State)
		assert.Len(t, w.started, 3)
	})
}

func TestWorkWaitsOnlyForAMachineThatCanCome(t *testing.T) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		w.pool.Max = 1
		w.reelect(t, w.pool)
		name := w.join()
		assert.False(t, w.growth().Starting, "the pool is full")
		w.setStatus(name, "draining")
		w.want(1)
		w.sleep(time.Second)
		assert.True(t, w.growth().Starting, "a preempted machine is about to free its place")
		w.startError = errors.New("sold out")
		w.setStatus(name, "drained")
		w.sleep(time.Minute)
		assert.False(t, w.growth().Starting, "three starts have failed")
	})
}

func TestAMachineShowsWhatKeepsIt(t *testing.T) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		name := w.join()
		u := w.nodes[name]
		u.IdleFor, u.Held.UsedBy, u.Held.Values = 0, "service shop/web", 1<<30
		w.nodes[name] = u
		w.sleep(2 * time.Minute)
		assert.Equal(t, "service shop/web", w.Views()[0].Machines[0].KeptBy)
		assert.Equal(t, 2*time.Minute, time.Since(w.Views()[0].Machines[0].KeptSince).Round(time.Second))
		u.IdleFor = time.Hour
		w.nodes[name] = u
		w.sleep(time.Second)
		assert.Equal(t, "data for which the other nodes have no room", w.Views()[0].Machines[0].KeptBy)
	})
}

func TestAQueuedRequestKeepsItsPlaceAndIsSeldomListed(t *testing.T) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		w.pool.QueueTimeout, w.pool.ListInterval = time.Hour, time.Minute
		w.reelect(t, w.pool)
		w.machines[w.started[0]], w.lists = provider.Machine{Queued: true}, 0
		w.sleep(10*time.Minute + 30*time.Second)
		assert.Len(t, w.started, 1)
		assert.Equal(t, 10, w.lists)
		w.machines[w.started[0]] = provider.Machine{}
		w.sleep(w.pool.StartTimeout)
		assert.Len(t, w.started, 2, "it has run for the start timeout without joining")
	})
}
