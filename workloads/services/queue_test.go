package services_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/functions"
	"yr/pkg/yr"
	"yr/workloads/services"
)

func TestRequestsRunInTheOrderOfTheirArrival(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		f.deploy(oneSlot)
		var want []string
		var last func() outcome
		for i := range 5 {
			want = append(want, fmt.Sprint("1s ", i))
			last = f.send(want[i])
		}
		requireAbout(t, 5*time.Second, last().took)
		require.Equal(t, want, f.events())
	})
}

func TestAFullQueueRefusesTheNextRequest(t *testing.T) {
	for _, c := range []struct {
		name        string
		size, holds int
	}{
		{"by their number", 1, yr.DefaultQueueLength},
		{"by their bytes", services.MaxBody, services.MaxQueueBytes / services.MaxBody},
	} {
		t.Run(c.name, func(t *testing.T) {
			onNode(t, func(t *testing.T, f *fixture) {
				f.deploy(oneSlot)
				f.send("1s")
				event := make([]byte, c.size)
				withEvent := func(r *services.Request) { r.Event = event }
				for range c.holds {
					f.send("", withEvent)
				}
				require.Equal(t, c.holds, f.view().Queued)
				require.ErrorIs(t, f.send("", withEvent)().err, services.QueueFull)
			})
		})
	}
}

func TestWhenItsCallerLeavesAWaitingRequestNeverRunsAndARunningOneKeepsItsSlot(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		f.deploy(oneSlot)
		ctx, leave := context.WithCancel(t.Context())
		running, waiting := f.begin(ctx, "5s"), f.begin(ctx, "waiting")
		leave()
		require.ErrorIs(t, waiting().err, services.CallerGone)
		requireAbout(t, 5*time.Second, f.call("next").took)
		require.NoError(t, running().err)
		require.Equal(t, []string{"5s", "next"}, f.events())
	})
}

func TestDeletingAFunctionRefusesItsQueueAndEndsItsInstances(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		f.deploy(oneSlot)
		running, waiting := f.send("5s"), f.send("waiting")
		require.NoError(t, f.Registry.Delete(t.Context(), draft))
		require.ErrorIs(t, waiting().err, functions.NoFunction)
		require.NoError(t, running().err)
		advance(tick)
		require.Zero(t, f.Agent.Workers())
		require.Empty(t, f.Views())
	})
}

func TestAStoppingNodeRefusesItsQueueAndGivesRunningRequestsFiveSeconds(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		f.deploy(yr.Service{Concurrency: 2, Instances: yr.Bounds{Max: 1}})
		short, _, waiting := f.send("4s"), f.send("1h"), f.send("waiting")
		began := time.Now()
		require.NoError(t, f.Close(t.Context()))
		requireAbout(t, 5*time.Second, time.Since(began))
		require.NoError(t, short().err)
		require.ErrorIs(t, waiting().err, services.Stopping)
		require.ErrorIs(t, f.send("late")().err, services.Stopping)
	})
}
