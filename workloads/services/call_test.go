package services_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/functions"
	"yr/pkg/yr"
	"yr/test/inprocess/servicetest"
	"yr/workloads/services"
)

func TestAnEventOfAnySizeReachesTheHandler(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		var got string
		f.Deploy(name, yr.Service{}, servicetest.Code{Handler: func(r *servicetest.Request) (string, error) {
			got = r.Event
			return `"done"`, nil
		}})
		for _, size := range []int{0, 100, 32 << 10, services.MaxBody} {
			event := strings.Repeat("x", size)
			require.Equal(t, `"done"`, f.call(event).body)
			require.True(t, got == event, "an event of %d bytes arrived with %d", size, len(got))
		}
		advance(2 * time.Second)
		require.Zero(t, f.Agent.Store.Stats().Live, "large events are freed")
	})
}

func TestAHandlerLearnsOfItsFunctionFromItsEnvironment(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		var env map[string]string
		function := f.cluster.Function(name, yr.Service{Timeout: 7}, servicetest.Code{Handler: func(r *servicetest.Request) (string, error) {
			env = r.Env
			return "0", nil
		}})
		function.Environment = map[string]string{"COLOR": "red"}
		f.Store(function)
		f.call("", inPool(services.PoolKey{CPU: 700}))
		require.Subset(t, env, map[string]string{
			"COLOR": "red", "RUNTIME_USERDATA": `{"COLOR":"red"}`, "RUNTIME_PACKAGE": "demo", "RUNTIME_FUNC_NAME": name,
			"RUNTIME_FUNC_VERSION": "latest", "RUNTIME_TIMEOUT": "7", "RUNTIME_CPU": "700", "RUNTIME_MEMORY": "128",
		})
	})
}

func TestAHandlerThatRaisesKeepsItsInstance(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		f.deploy(yr.Service{Idempotent: true})
		raised := f.send("raise")()
		require.ErrorIs(t, raised.err, services.Raised)
		require.EqualError(t, raised.err, "the handler raised")
		require.Equal(t, raised.instance, f.call("next").instance)
		require.Equal(t, []string{"raise", "next"}, f.events(), "an exception is no reason to run a request again")
	})
}

func TestAfterATimeoutTheInstanceFinishesItsOtherRequestsAndIsReplaced(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		f.deploy(yr.Service{Timeout: 10, Idempotent: true})
		stuck := f.send("1h")
		advance(8 * time.Second)
		other := f.send("5s")
		require.ErrorIs(t, stuck().err, services.Timeout)
		requireAbout(t, 10*time.Second, stuck().took)
		require.NotEqual(t, stuck().instance, f.call("next").instance)
		require.NoError(t, other().err)
		require.Equal(t, stuck().instance, other().instance)
		advance(tick)
		require.Equal(t, 1, f.Agent.Workers())
		require.Equal(t, []string{"1h", "5s", "next"}, f.events())
	})
}

func TestWhenAnInstanceDiesItsRequestFailsAndTheQueueGoesOn(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		f.deploy(oneSlot)
		first, crashing, waiting := f.send("1s"), f.send("crash"), f.send("waiting")
		require.NoError(t, first().err)
		require.ErrorIs(t, crashing().err, services.Lost)
		require.NoError(t, waiting().err)
		require.NotEqual(t, crashing().instance, waiting().instance)
		require.Equal(t, []string{"1s", "crash", "waiting"}, f.events())
	})
}

func TestAnIdempotentRequestRunsAgainUpToFiveTimes(t *testing.T) {
	for _, c := range []struct {
		name          string
		crashes, runs int32
		writes        bool
		want          error
	}{
		{name: "the last attempt succeeds", crashes: 5, runs: 6},
		{name: "every attempt crashes", crashes: 100, runs: 6, want: services.Lost},
		{name: "but not after it has sent an event", crashes: 1, runs: 1, writes: true, want: services.Lost},
	} {
		t.Run(c.name, func(t *testing.T) {
			onNode(t, func(t *testing.T, f *fixture) {
				var runs atomic.Int32
				f.Deploy(name, yr.Service{Idempotent: true}, servicetest.Code{Handler: func(r *servicetest.Request) (string, error) {
					if c.writes {
						_ = r.Write("event")
						servicetest.Sleep(r.Worker, time.Second)
					}
					if runs.Add(1) <= c.crashes {
						r.Exit()
					}
					return "0", nil
				}})
				o := f.send("", func(r *services.Request) { r.Emit = func([]byte) error { return nil } })()
				require.ErrorIs(t, o.err, c.want)
				require.Equal(t, c.runs, runs.Load())
			})
		})
	}
}

func TestEventsArriveWhileTheHandlerRunsAndItsWritesFailWhenTheCallerHasGone(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		f.Deploy(name, yr.Service{}, servicetest.Code{Handler: func(r *servicetest.Request) (string, error) {
			for range 60 {
				if err := r.Write("event"); err != nil {
					return "", err
				}
				servicetest.Sleep(r.Worker, time.Second)
			}
			return "0", nil
		}})
		var events atomic.Int32
		ctx, leave := context.WithCancel(t.Context())
		request := f.begin(ctx, "", func(r *services.Request) {
			r.Emit = func([]byte) error { events.Add(1); return nil }
		})
		advance(2*time.Second + tick)
		require.EqualValues(t, 3, events.Load())
		leave()
		require.ErrorContains(t, request().err, "broken pipe")
		require.EqualValues(t, 3, events.Load())
	})
}

func TestARequestDoesNotRunIfItsBeforeHookFails(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		f.deploy(oneSlot)
		refusal := errors.New("refused")
		require.ErrorIs(t, f.send("first", func(r *services.Request) { r.Before = func() error { return refusal } })().err, refusal)
		f.call("second")
		require.Equal(t, []string{"second"}, f.events())
	})
}

func TestRequestsThatCanNeverRunFailAtOnce(t *testing.T) {
	for _, c := range []struct {
		name     string
		function func(*yr.Function)
		request  option
		want     error
		text     string
	}{
		{"an unknown label", nil, inPool(services.PoolKey{Label: "gpu"}), functions.NoLabel, `"gpu"`},
		{"resources that no node has", nil, inPool(services.PoolKey{Resources: `{"ssd":1}`}), services.BadResources, "ssd"},
		{"a session with a long id", nil, inSession(services.Session{ID: strings.Repeat("s", services.MaxID+1)}), services.BadSession, "63 bytes"},
		{"a session with more slots than an instance", nil, inSession(services.Session{ID: "s", Slots: 101}), services.BadSession, "up to 100"},
		{"code that does not load", func(f *yr.Function) { f.Handler = "missing.handler" }, async, services.LoadFailed, "missing.handler"},
		{
			"agent sessions in C++", func(f *yr.Function) { f.Runtime, f.Service.Sessions = yr.RuntimeProgram, true }, async,
			services.LoadFailed, "enableAgentSession",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			onNode(t, func(t *testing.T, f *fixture) {
				function := f.cluster.Function(name, yr.Service{}, servicetest.Code{Handler: f.handle})
				if c.function != nil {
					c.function(function)
				}
				f.Store(function)
				o := f.send("event", c.request)()
				require.ErrorIs(t, o.err, c.want)
				require.ErrorContains(t, o.err, c.text)
				require.Less(t, o.took, tick)
				require.Empty(t, f.events())
			})
		})
	}
}

func TestWhyExplainsRequestsThatRunWaitOrHaveFailed(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		f.deploy(oneSlot)
		traced := func(trace string) option { return func(r *services.Request) { r.Trace = trace } }
		raised := f.send("raise")()
		f.RecordFailure(&services.Request{ID: "failed"}, raised.instance, raised.err)
		running, queued := f.send("5s", traced("running")), f.send("event", traced("queued"))
		advance(2 * time.Second)
		for id, want := range map[string]struct{ state, text string }{
			"running": {"running", "for 2s, in instance " + raised.instance},
			"queued":  {"queued", "as number 1 of 1: 1 instances with 1 slots each are taken"},
			"failed":  {"failed", "traceback of the handler raised"},
			"demo/f":  {"active", "1 requests run, 1 wait"},
		} {
			e, ok := f.Why(id)
			require.True(t, ok, id)
			require.Equal(t, want.state, e.State)
			require.Contains(t, e.Reason+strings.Join(e.Trail, "\n"), want.text)
		}
		require.NoError(t, errors.Join(running().err, queued().err))
		_, ok := f.Why("running")
		require.False(t, ok, "a request that has succeeded is forgotten")
	})
}
