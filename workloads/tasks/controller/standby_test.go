package controller_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/workloads/tasks"
	"yr/workloads/tasks/controller"
)

func TestAStartDeletesItsWaitingStandby(t *testing.T) {
	s := openCount(t)
	standby := s.start(1, controller.Start{Delay: 30})[0]
	ids := s.start(1, controller.Start{Standby: standby, Request: "r"})
	require.Equal(t, ids, s.start(1, controller.Start{Standby: standby, Request: "r", Resent: true}))
	require.Equal(t, ids, succeed(s.Next(), controller.Update{}))
	s.ended(ids...)
	for _, key := range s.keys("tasks/") {
		require.NotContains(t, key, string(standby))
	}
	require.Zero(t, s.elector.Controller(controller.Unsharded).OpenTotal())
}

func TestAStandbyThatHasBegunAndItsSenderStartOneTask(t *testing.T) {
	s := openCount(t)
	standby := s.start(1, controller.Start{})[0]
	running := s.Next()
	ids := s.start(2, controller.Start{Standby: standby, Delay: 9999})
	succeed(running, controller.Update{})
	s.ended(standby)
	s.Advance(time.Hour)
	s.restart()
	require.Equal(t, ids, s.start(2, controller.Start{Standby: standby}))
}

func TestAStartLeavesTheInvocationOfAnotherProject(t *testing.T) {
	s := openCount(t)
	other := s.start(1, controller.Start{Delay: 30})[0]
	var err error
	s.f, err = s.elector.Controller(controller.Unsharded).Declare(t.Context(), controller.Declaration{
		Function: tasks.Function{Project: "other", Name: "f", Policy: s.f.Policy}, Code: []byte("code"),
	})
	require.NoError(t, err)
	s.start(1, controller.Start{Standby: other, Delay: 30})
	require.Len(t, s.keys("tasks/i/"), 2)
}
