//go:build long

// This file steps the wall clocks of daemons. A wrong clock explains nothing.

package mixed

import (
	"fmt"
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
	"yr/test/harness/fault"
)

// tryClock finds out with a process of its own whether this machine lets the test set a clock.
func (s *soak) tryClock(t *testing.T) {
	sleeper := exec.Command("sleep", "60")
	require.NoError(t, sleeper.Start())
	defer func() {
		_ = sleeper.Process.Kill()
		_ = sleeper.Wait()
	}()
	time.Sleep(time.Second) // The kernel maps the vDSO after Start has returned.
	if err := fault.SetClock(sleeper.Process.Pid, time.Hour); err != nil {
		t.Log(err)
		t.Skip("no clock steps in the mixed test: they need root and amd64")
	}
	s.setsClocks = true
}

// stepClock puts a clock ahead (1) or back (-1) by 2 to 36 hours.
func (s *soak) stepClock(n *harness.Node, direction int) {
	hours := direction * (2 + s.random.IntN(35))
	s.begin(fmt.Sprintf("clock wrong by %+d h", hours), delays, n)
	require.NoError(s.t, fault.SetClock(n.Child(), time.Duration(hours)*time.Hour))
	time.Sleep(s.seconds(2, 6))
}

func (s *soak) wrongClock(direction int) {
	n := s.anyNode()
	s.stepClock(n, direction)
	s.run(s.auditor, "audit")
	require.NoError(s.t, fault.SetClock(n.Child(), 0))
	s.settle()
}

// crashBesideWrongClock has a new daemon connect to a node with another time, and compare keys with it.
func (s *soak) crashBesideWrongClock() {
	pair := s.anyNodes(2)
	s.stepClock(pair[0], 2*s.random.IntN(2)-1)
	s.kill(pair[1])
	pair[1].Restarted(s.killed[pair[1]])
	s.Whole()
	require.NoError(s.t, fault.SetClock(pair[0].Child(), 0))
	s.settle()
}
