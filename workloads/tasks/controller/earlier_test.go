package controller_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/workloads/pool"
	"yr/workloads/tasks"
	"yr/workloads/tasks/controller"
)

// activate releases one function, which start then uses.
func (s *fixture) activate(sequence int64, name, secrets string, p tasks.Policy) *tasks.Function {
	r := release(sequence, name)
	r.Secrets, r.Functions[0].Policy = secrets, p
	r.Functions[0].Environment.Variables = map[string]string{pool.SecretsVariable: secrets}
	require.NoError(s.t, s.owner().Activate(s.t.Context(), r))
	s.f = s.owner().Catalog.InRelease("p", name, sequence)
	return s.f
}

func (s *fixture) viewOf(id tasks.ID) tasks.View {
	v, err := s.owner().Reader.Get(s.t.Context(), id)
	require.NoError(s.t, err)
	return s.owner().View(v)
}

func TestTheCurrentConcurrencyHoldsAcrossReleases(t *testing.T) {
	s := openCount(t)
	old := s.activate(1, "f", "", tasks.Policy{Concurrency: 5})
	s.start(1, controller.Start{})
	running := s.Next()
	current := s.activate(2, "f", "", tasks.Policy{Concurrency: 1})
	for _, s.f = range []*tasks.Function{old, current} {
		id := s.start(1, controller.Start{})[0]
		s.Until(func() bool { return strings.Contains(s.viewOf(id).Reason, "concurrency allows") })
	}
	remaining, err := s.owner().Remaining(t.Context(), "p")
	require.NoError(t, err)
	require.Equal(t, []tasks.OpenTasks{{Version: old.Version, Function: "f", Count: 2}}, remaining.Tasks)
	s.ended(succeed(running, controller.Update{})...)
	for range 2 {
		s.ended(succeed(s.Next(), controller.Update{})...)
	}
}

func TestTheCurrentRateHoldsAcrossReleases(t *testing.T) {
	s := openCount(t)
	old := s.activate(1, "f", "", tasks.Policy{Concurrency: 5})
	s.activate(2, "f", "", tasks.Policy{Concurrency: 5, GroupRate: 0.5})
	s.restart()
	s.start(1, controller.Start{Group: "ada"})
	first := s.ended(succeed(s.Next(), controller.Update{})...)[0]
	s.f = old
	for n := range 2 {
		id := s.start(1, controller.Start{Group: "ada"})[0]
		require.Equal(t, first.Created.Add(float64(2+2*n)), s.viewOf(id).Invocation.NotBefore)
		s.Advance(2 * time.Second)
		s.ended(succeed(s.Next(), controller.Update{})...)
	}
}

func TestAWorkerWithReplacedSecretsGetsNoFurtherAttempt(t *testing.T) {
	s := openCount(t)
	s.activate(1, "f", "first", tasks.Policy{Concurrency: 1})
	s.start(2, controller.Start{})
	running := s.Next()
	s.activate(2, "other", "second", tasks.Policy{Concurrency: 1})
	require.Equal(t, tasks.Succeeded, s.ended(succeed(running, controller.Update{})...)[0].State)
	require.NotEqual(t, running.Key, s.Next().Key)
}

func TestARestartUpgradesOnlyOnRequest(t *testing.T) {
	for name, c := range map[string]struct {
		function             string
		before, after, moves bool
		warnings             int
	}{
		"by default":           {function: "f"},
		"the old release asks": {function: "f", before: true, moves: true},
		"the new release asks": {function: "f", after: true, moves: true},
		"the function is gone": {function: "g", before: true, warnings: 1},
	} {
		t.Run(name, func(t *testing.T) {
			s := openCount(t)
			s.activate(1, "f", "", tasks.Policy{Concurrency: 1, UpgradeOnRestart: c.before})
			id := s.start(1, controller.Start{})[0]
			running := s.Next()
			current := s.activate(2, c.function, "", tasks.Policy{Concurrency: 1, UpgradeOnRestart: c.after})
			running.Done <- []controller.Update{{ID: id, Restart: &tasks.Restart{}}}
			require.Equal(t, 1, s.Next().Work[0].Round)
			require.Equal(t, c.moves, s.viewOf(id).Version == current.Version)
			require.Len(t, s.viewOf(id).Invocation.Warnings, c.warnings)
		})
	}
}

func TestADryRunStartsAgainIfItsRoomWasTaken(t *testing.T) {
	s := openCount(t)
	s.activate(1, "f", "", tasks.Policy{Concurrency: 1})
	ids := s.start(1, controller.Start{Inputs: [][]byte{{1}}, Delay: 60})
	current := s.activate(2, "f", "", tasks.Policy{Concurrency: 1})
	s.NoRoom.Store(true)
	moved := make(chan []tasks.Moved, 1)
	go func() {
		results, _ := s.owner().Move(t.Context(), tasks.Move{IDs: ids})
		moved <- results
	}()
	succeed(s.Next(), controller.Update{})
	require.Equal(t, []tasks.Moved{{ID: ids[0], Version: current.Version}}, <-moved)
}
