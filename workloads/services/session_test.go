package services_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/test/inprocess/servicetest"
	"yr/workloads/services"
)

func TestASessionKeepsItsSlotsUntilItsTTLAfterItsLastRequest(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		f.deploy(yr.Service{Concurrency: 2, Instances: yr.Bounds{Max: 1}})
		whole := inSession(services.Session{ID: "s", TTL: 5 * time.Second, Slots: -1})
		f.call("first", whole)
		outsider := f.send("outsider")
		advance(3 * time.Second)
		require.Zero(t, f.call("second", whole).took, "the session does not wait behind the queue")
		require.NoError(t, outsider().err)
		requireAbout(t, 8*time.Second, outsider().took)
	})
}

func TestASessionStaysInOneInstanceAndRunsAsManyRequestsAsItHasSlots(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		f.deploy(yr.Service{Instances: yr.Bounds{Min: 2}, RoundRobin: true})
		advance(tick)
		s := inSession(services.Session{ID: "s", TTL: time.Minute, Slots: 2})
		first, second, third := f.send("1s", s), f.send("1s", s), f.send("1s", s)
		require.Len(t, byInstance(t, first, second, third), 1)
		require.Equal(t, []time.Duration{time.Second, time.Second, 2 * time.Second}, []time.Duration{first().took, second().took, third().took})
	})
}

func TestASessionKeepsItsInstanceBeyondTheIdleTime(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		f.deploy(yr.Service{IdleTime: 1})
		s := inSession(services.Session{ID: "s", TTL: time.Minute})
		first := f.call("first", s)
		advance(30 * time.Second)
		require.Equal(t, first.instance, f.call("second", s).instance)
	})
}

// remember adds its event to the session's histories, and returns them.
func remember(r *servicetest.Request) (string, error) {
	r.Session.Histories += r.Event
	if r.Event == "crash" {
		r.Exit()
	}
	return r.Session.Histories, nil
}

func TestHistoriesOutliveTheirInstanceAndEndWithTheirSession(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		function := f.Deploy(name, yr.Service{Sessions: true}, servicetest.Code{Handler: remember})
		s, other := inSession(services.Session{ID: "s", TTL: time.Minute}), inSession(services.Session{ID: "other"})
		f.call("a", s)
		require.Equal(t, "x", f.call("x", other).body)
		require.ErrorIs(t, f.send("crash", s)().err, services.Lost)
		require.Equal(t, "ab", f.call("b", s).body)

		require.NoError(t, f.EndSession(t.Context(), draft, function, "s"))
		require.ErrorIs(t, f.EndSession(t.Context(), draft, function, "s"), services.NoSession)
		require.Equal(t, "c", f.call("c", s).body)
		require.Equal(t, "xy", f.call("y", other).body)
	})
}

func TestANewFunctionOfTheSameNameHasNoHistories(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		for range 2 {
			f.Deploy(name, yr.Service{Sessions: true}, servicetest.Code{Handler: remember})
			require.Equal(t, "a", f.call("a", inSession(services.Session{ID: "s"})).body)
			require.NoError(t, f.Registry.Delete(t.Context(), draft))
			advance(tick)
		}
	})
}

func TestAnInterruptReachesTheRunningRequestOfAnAgentSession(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		f.Deploy(name, yr.Service{Sessions: true}, servicetest.Code{Handler: func(r *servicetest.Request) (string, error) {
			select {
			case <-r.Session.Interrupted:
			case <-r.Context.Done():
			}
			return "", errors.New("interrupted")
		}})
		s := inSession(services.Session{ID: "s", TTL: time.Minute})
		running := f.send("", s)
		require.ErrorIs(t, f.Interrupt(t.Context(), draft, "other"), services.NoSession)
		require.NoError(t, f.Interrupt(t.Context(), draft, "s"))
		require.EqualError(t, running().err, "interrupted")

		f.deploy(yr.Service{})
		f.call("event", s)
		require.ErrorIs(t, f.Interrupt(t.Context(), draft, "s"), services.BadRequest, "the function has no agent sessions")
	})
}

func TestEachSessionContextHasItsOwnInstancesUntilItIsEnded(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		f.deploy(yr.Service{Contexts: true})
		one, two := inPool(services.PoolKey{Context: "one"}), inPool(services.PoolKey{Context: "two"})
		first, second := f.call("a", one).instance, f.call("b", two).instance
		require.NotEqual(t, first, second)
		require.Equal(t, first, f.call("c", one).instance)
		f.EndContext(draft, "one")
		advance(tick)
		require.NotEqual(t, first, f.call("d", one).instance)
		require.Equal(t, second, f.call("e", two).instance)
	})
}
