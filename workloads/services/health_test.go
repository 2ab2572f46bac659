package services_test

import (
	"errors"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/test/inprocess"
	"yr/test/inprocess/servicetest"
	"yr/workloads/services"
)

func (f *fixture) problem() string { return f.Problems()[draft.String()] }

func TestAHandlerThatFailsItsCheckIsRefusedAfterFewChecks(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		_, err := f.Check(t.Context(), f.cluster.Function(name, yr.Service{ReadyEvent: "raise"}, servicetest.Code{Handler: f.handle}))
		require.ErrorIs(t, err, services.InitFailed)
		require.ErrorContains(t, err, "the handler raised")
		require.Less(t, len(f.events()), 30)
		advance(time.Minute)
		require.Zero(t, f.Agent.Workers())
	})
}

func TestAHandlersCheckNeedsAFreeSlotAndKeepsNoInstanceAlive(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		f.deploy(yr.Service{Concurrency: 1, ReadyEvent: "{}"})
		f.call("35s")
		require.Equal(t, []string{"{}", "35s"}, f.events())
		advance(10 * time.Second)
		require.Equal(t, []string{"{}", "35s", "{}"}, f.events())
		advance(2 * time.Minute)
		require.Zero(t, f.Agent.Workers())
		require.Empty(t, f.problem())
	})
}

func TestFailedRequestsAndCrashesDegradeAServiceForFiveMinutes(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		f.deploy(yr.Service{})
		r := &services.Request{URN: draft, Function: f.Registry.Get(draft)}
		answer := func(status, times int) {
			for range times {
				f.RecordStatus(r, status, time.Now())
			}
		}
		answer(500, 2)
		require.Empty(t, f.problem())
		answer(404, 57)
		answer(503, 1)
		require.Contains(t, f.problem(), "3 of 60 requests")
		answer(200, 1)
		require.Empty(t, f.problem())

		for range 2 {
			require.Empty(t, f.problem())
			require.ErrorIs(t, f.send("crash")().err, services.Lost)
		}
		advance(4 * time.Minute)
		require.Contains(t, f.problem(), "2 instances have crashed")
		advance(time.Minute)
		require.Empty(t, f.problem())

		f.deploy(oneSlot)
		answer(500, 9)
		require.Empty(t, f.problem(), "these requests went to the previous release")
	})
}

func TestASiteComesBackWithinFourSecondsAfterItsStartsHaveFailed(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		var repaired atomic.Bool
		f.Deploy(name, yr.Service{Interface: yr.InterfaceWSGI, Instances: yr.Bounds{Min: 1}}, servicetest.Code{
			Handler: f.handle, Initializer: func(*inprocess.Worker) error {
				if repaired.Load() {
					return nil
				}
				return errors.New("no database")
			},
		})
		advance(35 * time.Second)
		require.Equal(t, "its instances do not start", f.problem())
		repaired.Store(true)
		advance(4 * time.Second)
		f.call("event")
		require.Empty(t, f.problem())
	})
}

func TestAReleaseIsComparedWithItsIdlePredecessor(t *testing.T) {
	status := func(code int) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(code) }
	}
	drops := http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	for what, c := range map[string]struct {
		old, next       http.Handler
		refused, warned bool
	}{
		"a new server error":   {old: status(404), next: status(500), refused: true},
		"a dropped connection": {old: status(200), next: drops, refused: true},
		"an old server error":  {old: status(503), next: status(500), warned: true},
		"no front page":        {old: status(200), next: status(404)},
		"endless redirects":    {old: status(200), next: http.RedirectHandler("/", http.StatusFound), warned: true},
	} {
		t.Run(what, func(t *testing.T) {
			t.Parallel()
			code := func(h http.Handler) servicetest.Code {
				return servicetest.Code{App: func(*inprocess.Worker) http.Handler { return h }}
			}
			cluster := servicetest.New(t)
			node := cluster.Node("a")
			node.Deploy(name, yr.Service{Interface: yr.InterfaceASGI}, code(c.old))
			warning, err := node.CheckAndCompare(t.Context(), cluster.Function(name, yr.Service{}, code(c.next)))
			require.Equal(t, c.warned, warning != "", warning)
			if c.refused {
				require.ErrorContains(t, err, "--allow-server-errors")
			} else {
				require.NoError(t, err)
			}
		})
	}
}
