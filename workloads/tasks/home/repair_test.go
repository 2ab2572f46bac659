package home_test

import (
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"yr/workloads/tasks"
	"yr/workloads/tasks/home"
)

func (s *stage) views(state tasks.State) []tasks.View {
	found, _, err := s.seat.Home(home.Whole).List(s.t.Context(), home.Search{
		State: state, Limit: 100, Of: func(*tasks.Function) bool { return true }, Match: func(*tasks.Invocation) bool { return true },
	})
	require.NoError(s.t, err)
	return found
}

func TestAMoveAndAPauseOutliveTheirHome(t *testing.T) {
	s := open(t)
	_, err := s.seat.Home(home.Whole).PauseFunction(t.Context(), s.f.Queue, true)
	require.NoError(t, err)
	ids := s.start(2, home.Start{})
	s.declare("corrected", "")
	corrected := s.f
	moved, err := s.seat.Home(home.Whole).Move(t.Context(), tasks.Move{IDs: ids[:1]})
	require.NoError(t, err)
	require.Equal(t, []tasks.Moved{{ID: ids[0], Version: corrected.Version}}, moved)
	_, err = s.seat.Home(home.Whole).Cancel(t.Context(), ids[1])
	require.NoError(t, err)

	s.declare("later", "")
	s.Pass(2 * time.Hour) // the corrected version would be removed now, if no task had moved to it
	s.restart()
	waiting := s.views(tasks.Waiting)
	require.Len(t, waiting, 1)
	require.Equal(t, corrected.Version, waiting[0].Version)
	_, err = s.seat.Home(home.Whole).PauseFunction(t.Context(), s.f.Queue, false)
	require.NoError(t, err)
	turn := s.Next()
	require.True(t, turn.Work[0].Moved)
	require.Equal(t, ids[:1], succeed(turn, home.News{}))
	s.ended(ids...)

	_, err = s.seat.Home(home.Whole).DeleteProject(t.Context(), "p")
	require.NoError(t, err)
	s.Until(func() bool { return len(s.seat.Home(home.Whole).Projects()) == 0 })
	require.Empty(t, s.keys("tasks/moved/"))
}

func TestAScheduleWithoutOverlapSkipsWhileItsLastRunContinues(t *testing.T) {
	s := open(t)
	h := s.seat.Home(home.Whole)
	_, err := h.Declare(t.Context(), home.Declaration{
		Function: tasks.Function{Project: "p", Name: "g", Policy: tasks.Policy{Concurrency: 5, NoOverlap: true}}, Code: []byte("code"), Deploy: true, Cron: "@every 1m",
	})
	require.NoError(t, err)
	minute := func() {
		next := h.Projects()[0].Schedules["g"].Next
		s.Pass(time.Minute)
		s.Until(func() bool { return h.Projects()[0].Schedules["g"].Next != next })
	}
	minute()
	first := s.Next()
	minute()
	require.Len(t, s.views(""), 1)
	s.ended(succeed(first, home.News{})...)
	minute()
	require.Len(t, s.views(""), 2)
}

func TestAWarningIsStoredAndCountedOnce(t *testing.T) {
	s := open(t)
	id := s.start(1, home.Start{Strict: true})[0]
	turn, warning := s.Next(), home.News{ID: id, Warning: "DifferentPath: it differs"}
	require.True(t, turn.Work[0].Strict)
	turn.End <- []home.News{warning, warning, {ID: id, Outcome: tasks.Succeeded}}
	require.Equal(t, []string{warning.Warning}, s.ended(id)[0].Warnings)

	registry := prometheus.NewRegistry()
	registry.MustRegister(s.seat)
	families, err := registry.Gather()
	require.NoError(t, err)
	counts := map[string]float64{}
	for _, family := range families {
		if m := family.GetMetric()[0]; family.GetName() == "yr_tasks_warnings_total" {
			counts[m.GetLabel()[1].GetValue()] = m.GetCounter().GetValue()
		}
	}
	require.Equal(t, map[string]float64{"DifferentPath": 1}, counts)
}

func TestEventsThatAreTakenOutOfOrderAreNotLost(t *testing.T) {
	s := open(t)
	h, id := s.seat.Home(home.Whole), s.start(1, home.Start{})[0]
	turn := s.Next()
	for range 3 {
		_, err := h.Send(t.Context(), id, home.Message{Name: "e"})
		require.NoError(t, err)
	}
	for _, c := range []struct{ taken, next, pending int }{{1, 0, 2}, {0, 2, 1}, {0, 2, 1}, {2, 3, 0}} {
		_, err := h.Report(t.Context(), turn.Key, []home.News{{ID: id, Described: &tasks.Step{Name: "wait_for 1", Event: &tasks.Event{Name: "e", Number: c.taken}}}})
		require.NoError(t, err)
		next, err := h.NextEvent(t.Context(), id, tasks.Event{Name: "e"})
		require.NoError(t, err)
		pending, err := h.Pending(t.Context(), id)
		require.NoError(t, err)
		require.Equal(t, []any{c.next, c.pending > 0, c.pending}, []any{next.Number, next.Sent, len(pending)})
	}
}
