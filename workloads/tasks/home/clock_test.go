package home_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/workloads/tasks/home"
)

func TestAScheduleGoesOnAfterAClockThatWasAheadIsCorrected(t *testing.T) {
	const month = 30 * 24 * time.Hour
	s := open(t)
	s.declare("code", "@hourly")
	s.Pass(month)
	s.restart()
	s.ended(succeed(s.Next(), home.News{})...)
	p, err := s.seat.Home(home.Whole).Project("p")
	require.NoError(t, err)
	ahead := p.Schedules["f"].Next
	s.Pass(-month)
	require.Eventually(t, func() bool {
		p, err := s.seat.Home(home.Whole).Project("p")
		return err == nil && p.Schedules["f"].Next < ahead
	}, time.Minute, time.Millisecond)
	s.Pass(time.Hour)
	s.ended(succeed(s.Next(), home.News{})...)
}
