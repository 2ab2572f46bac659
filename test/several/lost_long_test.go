//go:build long

package several

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
	"yr/test/harness/fault"
)

// TestDaemonsDieAtAnyMoment kills the daemon of a program's node, and that of its workers, as soon as
// they are back: while workers start and end, and while arguments are on their way.
func TestDaemonsDieAtAnyMoment(t *testing.T) {
	onlyLong(t)
	t.Parallel()
	c := harness.StartComputer(t, 1, 2)
	s := fault.Schedule{
		Seed: fault.Seed(), Count: 6, Pauses: [2]time.Duration{0, time.Second},
		Lasts: [2]time.Duration{time.Second, 1200 * time.Millisecond}, Settled: c.Recovered,
	}
	for i, n := range c.Nodes[1:] {
		other := c.Nodes[2-i]
		s.Menu = append(s.Menu,
			fault.Fault{Name: "kill the daemon of " + n.Name, Begin: func() error { n.Kill(); return nil }},
			fault.Fault{Name: "kill that of " + other.Name + " while that of " + n.Name + " recovers", Begin: func() error {
				was := n.Child()
				n.Kill()
				n.Restarted(was)
				other.Kill()
				return nil
			}})
	}
	t.Log(s)
	l := startLoad(t, c.Nodes[1], "c", "call", "create", "create", "instance", "object", "result")
	faults, err := s.Run(t.Context())
	require.NoError(t, err)
	counted := l.tally(faults)
	require.NoError(t, counted.Err())
	require.Empty(t, counted.Failures())
	mustHoldNothing(t, c)
}

// TestLongPausedNode stops a machine for less and for more than it takes to be missed.
func TestLongPausedNode(t *testing.T) {
	t.Parallel()
	c := harness.StartComputer(t, 1, 2)
	b := c.Nodes[1]
	pause := fault.Fault{
		Name:  "pause b",
		Begin: func() error { b.Host.Pause(); return nil },
		End:   func() error { b.Host.Resume(); return nil },
	}
	l := startLoad(t, c.Nodes[0], harness.Far, "call", "instance", "object")
	ordinary := startLoad(t, c.Nodes[0], harness.Far, "create") // It has no retries, so it may wait for the node.
	faults := survives(t, pause, 2)
	c.Whole()
	l.goesOn()
	faults = append(faults, survives(t, pause, 7, l)...)
	c.Whole()
	requireNoFailure(t, ordinary, faults)
	require.NoError(t, l.tally(faults).Err())
	run(b, warmUp)
}
