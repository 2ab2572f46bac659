package controller_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/portable"
	"yr/pkg/yr"
	"yr/workloads/tasks"
	"yr/workloads/tasks/controller"
)

func (s *fixture) owner() *controller.Controller { return s.elector.Controller(controller.Unsharded) }

func (s *fixture) schedules() []tasks.ScheduleView {
	return s.owner().Catalog.Schedules(controller.ScheduleSearch{}, func(*tasks.Function) bool { return true })
}

// release returns a release of project p with one function, which the named schedules start every hour.
func release(sequence int64, function string, schedules ...string) controller.Release {
	r := controller.Release{
		Project: "p", Sequence: sequence, Schedules: map[string]controller.ReleaseSchedule{},
		Functions: []*tasks.Function{{Name: function, Policy: tasks.Policy{Concurrency: 1, NoOverlap: true}}},
	}
	for _, name := range schedules {
		hourly := tasks.Schedule{Cron: "@every 1h", Input: []byte(name)}
		r.Schedules[name] = controller.ReleaseSchedule{Function: function, Schedule: hourly}
	}
	return r
}

func TestOnlyTheNewestReleaseIsFoundByName(t *testing.T) {
	s := openCount(t)
	for _, r := range []controller.Release{release(1, "old", "a"), release(3, "new", "b"), release(3, "new", "b"), release(2, "late")} {
		require.NoError(t, s.owner().Activate(t.Context(), r))
	}
	s.restart()
	catalog := s.owner().Catalog
	for name, want := range map[string]error{"f": tasks.ErrNotReleased, "old": tasks.ErrNotReleased, "late": tasks.ErrNotReleased, "new": nil} {
		_, err := catalog.Latest("p", name)
		require.ErrorIs(t, err, want, name)
	}
	require.NotNil(t, catalog.InRelease("p", "old", 1))
	require.Len(t, s.schedules(), 1)
	require.Equal(t, "new", s.schedules()[0].Function)

	s.Advance(2 * time.Hour)
	s.restart()
	s.Until(func() bool { return len(s.owner().Catalog.Versions("p")) == 1 })
	require.NotNil(t, s.owner().Catalog.InRelease("p", "new", 3))
}

func TestAScriptChangesNoDeployment(t *testing.T) {
	s := openCount(t)
	startEdited := func(code string, deploy bool) error {
		before, _ := s.owner().Catalog.Latest("p", "f")
		f := tasks.Function{Project: "p", Name: "f", Policy: tasks.Policy{Concurrency: 1}}
		_, err := s.owner().Declare(t.Context(), controller.Declaration{Function: f, Code: []byte(code), Deploy: deploy})
		after, _ := s.owner().Catalog.Latest("p", "f")
		require.Same(t, before, after)
		return err
	}
	require.NoError(t, startEdited("a", false))
	require.NoError(t, s.owner().Activate(t.Context(), release(1, "f")))
	require.NoError(t, startEdited("b", false))
	require.ErrorIs(t, startEdited("c", true), tasks.ErrApplication)
}

func TestAPausedScheduleRunsOnlyOnRequest(t *testing.T) {
	s, ctx := openCount(t), t.Context()
	require.NoError(t, s.owner().Activate(ctx, release(1, "f", "eu")))
	_, err := s.owner().PauseSchedule(ctx, "p", "eu")
	require.NoError(t, err)
	require.NoError(t, s.owner().Activate(ctx, release(2, "f", "eu")))
	s.Advance(3 * time.Hour)
	s.restart()

	manual, err := s.owner().RunSchedule(ctx, "p", "eu")
	require.NoError(t, err)
	require.True(t, manual.Paused)
	_, err = s.owner().RunSchedule(ctx, "p", "eu")
	require.ErrorIs(t, err, tasks.ErrOverlap)
	s.ended(succeed(s.Next(), controller.Update{})...)
	resumed, err := s.owner().ResumeSchedule(ctx, "p", "eu")
	require.NoError(t, err)
	require.Greater(t, resumed.Next, manual.Last.Sequence())
	require.Len(t, s.keys("tasks/i/"), 1)

	s.Advance(time.Hour)
	require.Equal(t, "eu", string(s.Next().Work[0].Input))
	_, err = s.owner().DeleteSchedule(ctx, "p", "eu")
	require.NoError(t, err)
	require.Empty(t, s.keys("tasks/schedules/"))
	_, err = s.owner().RunSchedule(ctx, "p", "eu")
	require.ErrorIs(t, err, tasks.ErrNoSchedule)
}

func TestAnOlderMasterSeesOnlySchedulesThatItCanRun(t *testing.T) {
	s := openCount(t)
	seen := func() map[string]tasks.Schedule {
		var p tasks.Project
		r, _, err := s.Records.Get(t.Context(), "tasks/projects/p")
		require.NoError(t, err)
		require.NoError(t, portable.Decode(r.Value[1:], &p, nil))
		return p.Schedules
	}
	s.declare("code", "@hourly")
	require.Contains(t, seen(), "f")
	_, err := s.owner().PauseSchedule(t.Context(), "p", "f")
	require.NoError(t, err)
	require.Empty(t, seen())
	r := release(1, "g", "g")
	r.Schedules["other"] = controller.ReleaseSchedule{Function: "g", Schedule: tasks.Schedule{Cron: "@hourly"}}
	require.NoError(t, s.owner().Activate(t.Context(), r))
	require.Empty(t, seen())
	require.Len(t, s.schedules(), 2)
}

func TestAReleaseWithABadScheduleIsRejected(t *testing.T) {
	for want, bad := range map[string]controller.ReleaseSchedule{
		"five fields":      {Function: "f", Schedule: tasks.Schedule{Cron: "daily"}},
		"no such function": {Function: "g", Schedule: tasks.Schedule{Cron: "@daily"}},
		"at most 16384":    {Function: "f", Schedule: tasks.Schedule{Cron: "@daily", Input: make([]byte, tasks.MaxScheduleInput+1)}},
	} {
		r := release(1, "f")
		r.Schedules["bad"] = bad
		err := r.Check(time.Now())
		require.ErrorContains(t, err, want)
		require.NotEqual(t, yr.Internal, yr.CodeOf(err))
	}
}
