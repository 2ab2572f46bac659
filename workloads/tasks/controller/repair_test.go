package controller_test

import (
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"yr/workloads/tasks"
	"yr/workloads/tasks/controller"
)

func (s *fixture) views(state tasks.State) []tasks.View {
	found, _, err := s.elector.Controller(controller.Unsharded).List(s.t.Context(), controller.Search{
		State: state, Limit: 100, Of: func(*tasks.Function) bool { return true }, Match: func(*tasks.Invocation) bool { return true },
	})
	require.NoError(s.t, err)
	return found
}

func TestAMoveAndAPauseOutliveTheirOwner(t *testing.T) {
	s := openCount(t)
	_, err := s.elector.Controller(controller.Unsharded).PauseFunction(t.Context(), s.f.Queue, true)
	require.NoError(t, err)
	ids := s.start(2, controller.Start{})
	s.declare("corrected", "")
	corrected := s.f
	moved, err := s.elector.Controller(controller.Unsharded).Move(t.Context(), tasks.Move{IDs: ids[:1]})
	require.NoError(t, err)
	require.Equal(t, []tasks.Moved{{ID: ids[0], Version: corrected.Version}}, moved)
	_, err = s.elector.Controller(controller.Unsharded).Cancel(t.Context(), ids[1])
	require.NoError(t, err)

	s.declare("later", "")
	s.Advance(2 * time.Hour) // the corrected version would be removed now, if no task had moved to it
	s.restart()
	waiting := s.views(tasks.Waiting)
	require.Len(t, waiting, 1)
	require.Equal(t, corrected.Version, waiting[0].Version)
	_, err = s.elector.Controller(controller.Unsharded).PauseFunction(t.Context(), s.f.Queue, false)
	require.NoError(t, err)
	batch := s.Next()
	require.True(t, batch.Work[0].Moved)
	require.Equal(t, ids[:1], succeed(batch, controller.Update{}))
	s.ended(ids...)

	_, err = s.elector.Controller(controller.Unsharded).DeleteProject(t.Context(), "p")
	require.NoError(t, err)
	s.Until(func() bool { return len(s.elector.Controller(controller.Unsharded).Catalog.Projects()) == 0 })
	require.Empty(t, s.keys("tasks/moved/"))
}

func TestAScheduleWithoutOverlapSkipsWhileItsLastRunContinues(t *testing.T) {
	s := openCount(t)
	h := s.elector.Controller(controller.Unsharded)
	_, err := h.Declare(t.Context(), controller.Declaration{
		Function: tasks.Function{Project: "p", Name: "g", Policy: tasks.Policy{Concurrency: 5, NoOverlap: true}}, Code: []byte("code"), Deploy: true, Cron: "@every 1m",
	})
	require.NoError(t, err)
	minute := func() {
		next := s.schedules()[0].Next
		s.Advance(time.Minute)
		s.Until(func() bool { return s.schedules()[0].Next != next })
	}
	minute()
	first := s.Next()
	minute()
	require.Len(t, s.views(""), 1)
	s.ended(succeed(first, controller.Update{})...)
	minute()
	require.Len(t, s.views(""), 2)
}

func TestAWarningIsStoredAndCountedOnce(t *testing.T) {
	s := openCount(t)
	id := s.start(1, controller.Start{Strict: true})[0]
	batch, warning := s.Next(), controller.Update{ID: id, Warning: "DifferentPath: it differs"}
	require.True(t, batch.Work[0].Strict)
	batch.Done <- []controller.Update{warning, warning, {ID: id, Outcome: tasks.Succeeded}}
	require.Equal(t, []string{warning.Warning}, s.ended(id)[0].Warnings)

	registry := prometheus.NewRegistry()
	registry.MustRegister(s.elector)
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
	s := openCount(t)
	h, id := s.elector.Controller(controller.Unsharded), s.start(1, controller.Start{})[0]
	batch := s.Next()
	for range 3 {
		_, err := h.Send(t.Context(), id, controller.Message{Name: "e"})
		require.NoError(t, err)
	}
	for _, c := range []struct{ taken, next, pending int }{{1, 0, 2}, {0, 2, 1}, {0, 2, 1}, {2, 3, 0}} {
		_, err := h.Report(t.Context(), batch.Key, []controller.Update{{ID: id, Described: &tasks.Step{Name: "wait_for 1", Event: &tasks.Event{Name: "e", Number: c.taken}}}})
		require.NoError(t, err)
		next, err := h.Reader.NextEvent(t.Context(), id, tasks.Event{Name: "e"})
		require.NoError(t, err)
		pending, err := h.Reader.Pending(t.Context(), id)
		require.NoError(t, err)
		require.Equal(t, []any{c.next, c.pending > 0, c.pending}, []any{next.Number, next.Sent, len(pending)})
	}
}
