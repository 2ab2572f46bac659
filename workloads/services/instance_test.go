package services_test

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/test/inprocess"
	"yr/test/inprocess/servicetest"
	"yr/workloads/services"
)

// byInstance waits for requests, and counts how many of them each instance ran.
func byInstance(t *testing.T, requests ...func() outcome) map[string]int {
	t.Helper()
	counts := map[string]int{}
	for _, request := range requests {
		require.NoError(t, request().err)
		counts[request().instance]++
	}
	return counts
}

func TestInstancesStartForRequestsAndEndAfterTheIdleTime(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		f.deploy(yr.Service{IdleTime: 30})
		advance(5 * time.Second)
		require.Zero(t, f.Agent.Workers(), "nobody has called")
		first := f.call("first")
		advance(29 * time.Second)
		require.Equal(t, first.instance, f.call("second").instance)
		advance(29 * time.Second)
		require.Equal(t, 1, f.Agent.Workers())
		advance(time.Second + tick)
		require.Zero(t, f.Agent.Workers())
		require.Empty(t, f.Views())
	})
}

func TestInstancesGrowWithTheQueueUpToMaxInstanceAndShrinkToMinInstance(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		f.deploy(yr.Service{Concurrency: 2, Instances: yr.Bounds{Min: 1, Max: 3}, IdleTime: 10})
		advance(tick)
		require.Equal(t, 1, f.view().Instances, "the minimum starts without a request")
		var requests []func() outcome
		for range 8 {
			requests = append(requests, f.send("2s"))
		}
		advance(time.Second)
		view := f.view()
		require.Equal(t, []int{3, 6, 2}, []int{view.Instances, view.Running, view.Queued})
		require.Len(t, byInstance(t, requests...), 3)
		advance(30 * time.Second)
		require.Equal(t, 1, f.Agent.Workers())
	})
}

func TestWhichInstanceGetsARequest(t *testing.T) {
	two := yr.Bounds{Min: 2, Max: 2}
	for _, c := range []struct {
		name      string
		service   yr.Service
		instances int // reached by four requests while one instance is busy
	}{
		{"the least loaded one", yr.Service{Instances: two}, 1},
		{"each in turn, with round robin", yr.Service{Instances: two, RoundRobin: true}, 2},
		{"a fresh one, with oneshot", yr.Service{OneShot: true}, 4},
	} {
		t.Run(c.name, func(t *testing.T) {
			onNode(t, func(t *testing.T, f *fixture) {
				f.deploy(c.service)
				advance(tick)
				busy := f.send("5s")
				counts := byInstance(t, f.send("a"), f.send("b"), f.send("c"), f.send("d"))
				require.Len(t, counts, c.instances)
				require.Equal(t, c.service.RoundRobin, counts[busy().instance] > 0)
			})
		})
	}
}

func TestALabelHasItsOwnInstancesAndBounds(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		f.deploy(oneSlot)
		require.NoError(t, f.Registry.Reserve(t.Context(), draft, "gold", yr.Bounds{Min: 2, Max: 2}))
		advance(tick)
		require.Equal(t, 2, f.Agent.Workers())
		gold := inPool(services.PoolKey{Label: "gold"})
		require.Len(t, byInstance(t, f.send("1s"), f.send("1s", gold), f.send("1s", gold), f.send("1s", gold)), 3)
	})
}

func TestRequestsWithOtherResourcesShareMaxInstance(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		f.deploy(oneSlot)
		usual, large := f.send("3s"), f.send("large", inPool(services.PoolKey{Memory: 1024}))
		require.Len(t, byInstance(t, usual, large), 2)
		requireAbout(t, 3*time.Second, large().took)
		advance(tick)
		require.Equal(t, 1, f.Agent.Workers())
	})
}

func TestAnIdleInstanceGivesItsCapacityToAnotherFunction(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		for _, name := range []string{name, "other"} {
			function := f.cluster.Function(name, yr.Service{IdleTime: 600}, servicetest.Code{Handler: f.handle})
			function.CPU = inprocess.MilliCPU
			f.Store(function)
		}
		f.call("first")
		other := f.call("second", func(r *services.Request) { r.URN = servicetest.URN("other", "latest") })
		require.Less(t, other.took, time.Second)
	})
}

func TestAfterFailedStartsTheNextAttemptWaitsLongerUntilAnUpdate(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		var attempts atomic.Int32
		f.Deploy(name, yr.Service{}, servicetest.Code{Handler: f.handle, Initializer: func(*inprocess.Worker) error {
			attempts.Add(1)
			return errors.New("no database")
		}})
		for i, backoff := range []time.Duration{time.Second, 4 * time.Second, 16 * time.Second} {
			require.ErrorIs(t, f.send("event")().err, services.InitFailed)
			advance(backoff - tick)
			require.ErrorIs(t, f.send("event")().err, services.InitFailed)
			require.EqualValues(t, i+1, attempts.Load())
			advance(tick)
		}
		require.ErrorIs(t, f.send("event")().err, services.InitFailed)
		require.Equal(t, "no database", f.view().Reason)
		require.Zero(t, f.Agent.Workers())

		f.deploy(yr.Service{})
		require.Less(t, f.call("event").took, tick)
	})
}

func TestTheInitializerIsBoundedByItsOwnTimeoutAlone(t *testing.T) {
	for _, c := range []struct {
		name        string
		initTimeout int
		took        time.Duration
		want        error
	}{
		{"it may outlast the queue's and the handler's timeouts", 60, 40 * time.Second, nil},
		{"it fails the waiting requests when it is too slow", 30, 30 * time.Second, services.InitTimeout},
	} {
		t.Run(c.name, func(t *testing.T) {
			onNode(t, func(t *testing.T, f *fixture) {
				f.Deploy(name, yr.Service{Timeout: 1, InitTimeout: c.initTimeout}, servicetest.Code{Handler: f.handle, Initializer: func(w *inprocess.Worker) error {
					servicetest.Sleep(w, 40*time.Second)
					return nil
				}})
				o := f.send("event")()
				require.ErrorIs(t, o.err, c.want)
				requireAbout(t, c.took, o.took)
			})
		})
	}
}

func TestAProcessThatDiesWhileItStartsIsStartedThreeTimes(t *testing.T) {
	for crashes, want := range map[int32]error{2: nil, 3: services.Lost} {
		onNode(t, func(t *testing.T, f *fixture) {
			var starts atomic.Int32
			f.Deploy(name, yr.Service{}, servicetest.Code{Handler: f.handle, Initializer: func(w *inprocess.Worker) error {
				if starts.Add(1) <= crashes {
					w.Exit()
				}
				return nil
			}})
			require.ErrorIs(t, f.send("event")().err, want)
			require.EqualValues(t, 3, starts.Load())
		})
	}
}
