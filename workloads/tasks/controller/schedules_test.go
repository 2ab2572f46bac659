package controller_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
	"yr/pkg/portable"
	"yr/workloads/tasks"
	"yr/workloads/tasks/controller"
)

// hourly returns a release with hourly schedules, whose runs may overlap. A run's input is its schedule's name.
func hourly(sequence int64, count int) controller.Release {
	var names []string
	for i := range count {
		names = append(names, fmt.Sprint(i))
	}
	r := release(sequence, "f", names...)
	r.Functions[0].Policy.NoOverlap = false
	return r
}

func (s *fixture) activatePaused(r controller.Release) {
	require.NoError(s.t, s.owner().Activate(s.t.Context(), r))
	_, err := s.owner().PauseFunction(s.t.Context(), r.Functions[0].Queue, true)
	require.NoError(s.t, err)
	s.owner().FireSchedules()
}

// crashDuring lets work commit some transactions, and then replaces the controller without a handover.
func (s *fixture) crashDuring(commits int, work func(*controller.Controller)) {
	c := s.owner()
	s.Meter.FailAt.Store(s.Meter.Commits.Load() + int64(commits) + 1)
	work(c)
	c.Crash()
	require.NoError(s.t, s.elector.Close(s.t.Context()))
	s.Meter.FailAt.Store(0)
	require.NoError(s.t, durable.Delete(s.t.Context(), s.Records, "tasks/seat"))
	s.elector = s.Master("b")
}

func (s *fixture) requireRuns(schedules, each int) {
	runs := map[string]int{}
	for r, err := range durable.All(s.t.Context(), s.Records, "tasks/i/") {
		require.NoError(s.t, err)
		v, err := tasks.Unpack(tasks.ID(r.Key[len("tasks/i/"):]), r.Value[1:])
		require.NoError(s.t, err)
		runs[string(v.Input)]++
	}
	require.Len(s.t, runs, schedules)
	for name, count := range runs {
		require.Equal(s.t, each, count, name)
	}
}

func TestARunCostsTheSameAmongFewAndManySchedules(t *testing.T) {
	s := openCount(t)
	bytesOfALoneRun := func(sequence int64, count int) int64 {
		r := hourly(sequence, count)
		r.Schedules["0"] = controller.ReleaseSchedule{Function: "f", Schedule: tasks.Schedule{Cron: "@every 1m"}}
		s.activatePaused(r)
		before := s.Meter.Written.Load()
		s.Advance(time.Minute)
		s.owner().FireSchedules()
		require.Len(t, s.keys("tasks/i/"), int(sequence))
		return s.Meter.Written.Load() - before
	}
	few, many := bytesOfALoneRun(1, 15), bytesOfALoneRun(2, 10_000)
	require.LessOrEqual(t, many, few)

	before := s.Meter.Commits.Load()
	s.Advance(time.Hour)
	s.owner().FireSchedules()
	require.Less(t, s.Meter.Commits.Load()-before, int64(100))
	waiting, running := s.elector.Totals()
	require.Equal(t, []int{10_002, 0}, []int{waiting, running})
}

func TestACrashSplitsNoReleaseAndRepeatsNoRun(t *testing.T) {
	const before, after = 300, 1100
	for commits := range 7 {
		t.Run(fmt.Sprint(commits), func(t *testing.T) {
			s := openCount(t)
			s.activatePaused(hourly(1, before))
			s.crashDuring(commits, func(c *controller.Controller) {
				_ = c.Activate(t.Context(), hourly(2, after))
				s.Advance(time.Hour)
				c.FireSchedules()
			})
			current := s.owner().Catalog.CurrentRelease("p")
			want := map[int64]int{1: before, 2: after}[current.Release]
			require.Len(t, s.owner().Catalog.Schedules(controller.ScheduleSearch{}, func(f *tasks.Function) bool { return f.Version == current.ID }), want)
			s.owner().FireSchedules()
			s.crashDuring(0, func(*controller.Controller) {})
			s.owner().FireSchedules()
			s.requireRuns(want, 1)
		})
	}
}

func TestAnOlderMasterFindsTheLastRunOfEverySchedule(t *testing.T) {
	for name, handOver := range map[string]func(*fixture){
		"it joins": func(s *fixture) {
			s.OlderMember.Store(true)
			s.owner().FireSchedules()
		},
		"the owner stops":        func(s *fixture) { require.NoError(s.t, s.elector.Close(s.t.Context())) },
		"another master repairs": func(s *fixture) { require.NoError(s.t, controller.CombineStored(s.t.Context(), s.Records)) },
	} {
		t.Run(name, func(t *testing.T) {
			s := openCount(t)
			s.activatePaused(hourly(1, 100))
			s.Advance(time.Hour)
			s.owner().FireSchedules()
			require.Len(t, s.keys("tasks/p/"), 100)
			want := s.schedules()
			handOver(s)

			var stored map[string]tasks.Schedule
			r, _, err := s.Records.Get(t.Context(), "tasks/schedules/p")
			require.NoError(t, err)
			require.NoError(t, portable.Decode(r.Value[1:], &stored, nil))
			for _, view := range want {
				require.Equal(t, view.Next, stored[view.Name].Next)
			}
			s.restart()
			s.Advance(time.Hour)
			s.owner().FireSchedules()
			s.requireRuns(100, 2)
		})
	}
}

func TestTheSchedulesOfAProjectAreLimited(t *testing.T) {
	most, tooMany, tooLarge := hourly(1, tasks.MaxSchedules), hourly(1, tasks.MaxSchedules+1), hourly(1, 2048)
	large := tasks.Schedule{Cron: "@daily", Input: make([]byte, tasks.MaxScheduleInput)}
	for name := range tooLarge.Schedules {
		tooLarge.Schedules[name] = controller.ReleaseSchedule{Function: "f", Schedule: large}
	}
	require.NoError(t, most.Check(time.Now()))
	require.ErrorContains(t, tooMany.Check(time.Now()), "would have 20001 schedules")
	require.ErrorContains(t, tooLarge.Check(time.Now()), "at most 20000 of 33554432 bytes")
}
