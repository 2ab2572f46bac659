//go:build long

package several

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
	"yr/test/harness/fault"
	"yr/test/harness/known"
)

// TestLongLeaderFails takes the leader of three masters away, in every way in turn, while programs work on the others.
func TestLongLeaderFails(t *testing.T) {
	t.Parallel()
	c := harness.StartComputer(t, 3, 0)
	var leader *harness.Node
	ways := []fault.Fault{
		{Name: "kill -9", Begin: func() error { leader.Kill(); return nil }},
		{
			Name:  "SIGSTOP",
			Begin: func() error { leader.Host.Pause(); return nil },
			End:   func() error { leader.Host.Resume(); return nil },
		},
		{
			Name:  "partition",
			Begin: func() error { return c.Lab.Isolate(leader.Host) },
			End:   c.Lab.Heal,
		},
	}
	for _, way := range ways {
		t.Run(way.Name, func(t *testing.T) {
			leader = c.Leader()
			others := c.Others(leader)
			local := startLoad(t, others[1], others[1].Name, "call")
			// Names are the leader's. What a node knows of the others is enough for the rest.
			l := startLoad(t, others[0], others[1].Name, "name", "create", "instance")
			faults := survives(t, way, 6, l, local)
			c.Whole()
			counted := l.tally(faults)
			require.NoError(t, counted.Err())
			require.Zero(t, counted.Outcomes["failed"], counted.Failures())
			require.NoError(t, local.tally(faults).Err())
		})
	}
}

// TestLongLeaderFailsRightAfterTheStart counts on any two of three masters from the moment that `yr start` has returned.
func TestLongLeaderFailsRightAfterTheStart(t *testing.T) {
	t.Parallel()
	c := harness.NewComputer(t, 3)
	c.StartMasters(3)
	leader := c.Leader()
	leader.PowerOff()
	c.WholeFor(c.Others(leader)...)
}

// TestLongNoMasterForAWhile stops all masters; what runs on the other nodes goes on without them, and all is well afterwards.
func TestLongNoMasterForAWhile(t *testing.T) {
	t.Parallel()
	c := harness.StartComputer(t, 1, 2)
	seconds := 10
	if harness.Soak() {
		seconds = 60
	}
	local := startLoad(t, c.Nodes[1], "b", "call", "create", "instance", "object")
	remote := startLoad(t, c.Nodes[1], "c", "instance")
	faults := survives(t, fault.Fault{
		Name:  "no master",
		Begin: func() error { c.Nodes[0].Host.Pause(); return nil },
		End:   func() error { c.Nodes[0].Host.Resume(); return nil },
	}, seconds, local, remote)
	c.Whole()
	require.NoError(t, local.tally(faults).Err())
	require.NoError(t, remote.tally(faults).Err())
	for _, n := range c.Nodes {
		run(n, warmUp)
	}
}

// TestLongADetachedInstanceKeepsItsStateWithoutAMaster pauses the only master. The instance's own node has no fault.
func TestLongADetachedInstanceKeepsItsStateWithoutAMaster(t *testing.T) {
	t.Parallel()
	c := harness.StartComputer(t, 1, 1)
	p := driver(c.Nodes[1], `
@yr.instance
class Counter:
    count = 0

    def next(self):
        self.count += 1
        return self.count

yr.init()
options = on("b", name="counter", recover_retry_times=3, custom_extensions={"lifecycle": "detached"})
counter = Counter.options(options).invoke()
say("counted", yr.get(counter.next.invoke()))
sys.stdin.readline()
say("and then", yr.get(counter.next.invoke()))
counter.terminate()
`)
	p.Says("counted 1")
	c.Nodes[0].Host.Pause()
	time.Sleep(6 * time.Second) // longer than the unreachable timeout
	c.Nodes[0].Host.Resume()
	c.Whole()
	p.Tell("")
	said := p.MustEnd()
	known.Fault(t, "no-leader-restarts-instances", func(t require.TestingT) { require.Contains(t, said, "and then 2") })
}

// TestLongPowerFailsEverywhere ends everything at one moment. What was promised to be kept is there afterwards, the rest is cleanly gone.
func TestLongPowerFailsEverywhere(t *testing.T) {
	t.Parallel()
	masters := 1
	if harness.Soak() {
		masters = 3
	}
	c := harness.StartComputer(t, masters, 3-masters)
	views, err := c.Nodes[0].Views()
	require.NoError(t, err)
	tags := map[string]string{}
	for _, v := range views {
		tags[string(v.ID)] = v.Tag
	}
	p := driver(c.Nodes[1], `
yr.init()
detached = Seat.options(on("c", name="detached", custom_extensions={"lifecycle": "detached"})).invoke()
assert yr.get(detached.node.invoke()) == "c"
say("working")
while True:
    yr.get([where.invoke() for _ in range(100)])
`)
	p.Says("working")
	for _, n := range c.Nodes {
		n.Host.Pause()
	}
	for _, n := range c.Nodes {
		n.PowerOff()
	}
	c.Again(c.Nodes...)
	c.Whole()
	views, err = c.Nodes[2].Views()
	require.NoError(t, err)
	for _, v := range views {
		require.Equal(t, tags[string(v.ID)], v.Tag, "a node that comes back is the node that it was")
	}
	for _, n := range c.Nodes {
		f := n.Settled()
		require.Zero(t, f["objects"]+f["instances"]+f["calls"]+f["jobs"], "%s: %v", n.Name, f)
		run(n, warmUp)
	}
	run(c.Nodes[0], `
yr.init()
while True:
    try:
        assert yr.get(Seat.options(on(name="detached")).invoke().count.invoke()) == 1
        break  # the name is free again
    except yr.YRError as e:
        time.sleep(0.1)
`)
}
