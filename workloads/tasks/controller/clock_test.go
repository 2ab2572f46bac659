package controller_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/workloads/tasks"
	"yr/workloads/tasks/controller"
)

func TestAScheduleGoesOnAfterAClockThatWasAheadIsCorrected(t *testing.T) {
	const month = 30 * 24 * time.Hour
	s := openCount(t)
	s.declare("code", "@hourly")
	s.Advance(month)
	s.restart()
	s.ended(succeed(s.Next(), controller.Update{})...)
	ahead := s.schedules()[0].Next
	s.Advance(-month)
	s.Until(func() bool { return s.schedules()[0].Next < ahead })
	s.Advance(time.Hour)
	s.ended(succeed(s.Next(), controller.Update{})...)
}

// runOne runs a task to its end, and returns the key of its record.
func (s *fixture) runOne() string {
	id := s.start(1, controller.Start{})[0]
	s.ended(succeed(s.Next(), controller.Update{})...)
	return "tasks/i/" + string(id)
}

// collect runs the garbage collection until a task is gone, and returns the remaining ones.
func (s *fixture) collect(expired string) []string {
	_, err := s.elector.Controller(controller.Unsharded).SetRetention(s.t.Context(), "p", tasks.DefaultRetention)
	require.NoError(s.t, err)
	s.Until(func() bool { return !slices.Contains(s.keys("tasks/i/"), expired) })
	return s.keys("tasks/i/")
}

func TestRetentionIgnoresStepsOfTheWallClock(t *testing.T) {
	const year = 365 * day
	s := openCount(t)
	s.StepWallClock(year)
	endedAhead := s.runOne()
	s.StepWallClock(-year)
	id := s.start(1, controller.Start{})[0]
	batch := s.Next()
	s.Advance(4 * day)
	s.StepWallClock(-year)
	s.ended(succeed(batch, controller.Update{})...)
	endedBehind := "tasks/i/" + string(id)

	s.Advance(4 * day)
	s.StepWallClock(2 * year)
	require.Equal(t, []string{endedBehind}, s.collect(endedAhead))
	s.Advance(4 * day)
	s.StepWallClock(-2 * year)
	require.Empty(t, s.collect(endedBehind))
}

func TestRetentionWorksInAQueueWhoseIDsAreInTheFuture(t *testing.T) {
	const year = 365 * 24 * time.Hour
	s := openCount(t)
	s.Advance(year)
	ahead := s.runOne()
	s.Advance(-year)
	later := s.runOne()
	s.Advance(year / 12)
	s.restart()
	require.Equal(t, []string{ahead}, s.collect(later))
}
