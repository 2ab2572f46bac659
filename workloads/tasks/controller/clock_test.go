package controller_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/workloads/tasks/controller"
)

func TestAScheduleGoesOnAfterAClockThatWasAheadIsCorrected(t *testing.T) {
	const month = 30 * 24 * time.Hour
	s := openCount(t)
	s.declare("code", "@hourly")
	s.Advance(month)
	s.restart()
	s.ended(succeed(s.Next(), controller.Update{})...)
	p, err := s.elector.Controller(controller.Unsharded).Catalog.Project("p")
	require.NoError(t, err)
	ahead := p.Schedules["f"].Next
	s.Advance(-month)
	require.Eventually(t, func() bool {
		p, err := s.elector.Controller(controller.Unsharded).Catalog.Project("p")
		return err == nil && p.Schedules["f"].Next < ahead
	}, time.Minute, time.Millisecond)
	s.Advance(time.Hour)
	s.ended(succeed(s.Next(), controller.Update{})...)
}
