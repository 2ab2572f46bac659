//go:build long

package several

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
	"yr/test/harness/fault"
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

// TestLongInstancesKeepTheirStateWithoutAMaster pauses the only master. The instances run on their creator's node, on a
// third node, and on the master.
func TestLongInstancesKeepTheirStateWithoutAMaster(t *testing.T) {
	t.Parallel()
	c := harness.StartComputer(t, 1, 2)
	const counters = `
@yr.instance
class Counter:
    count = 0

    def next(self):
        self.count += 1
        return self.count

def create(node, lifecycle):
    return Counter.options(on(node, recover_retry_times=3, custom_extensions=lifecycle)).invoke()

yr.init()
counters = [create(node, lifecycle) for node in "abc" for lifecycle in ({}, {"lifecycle": "detached"})]
for turn in range(1, 4):
    say(f"turn {turn}:", *yr.get([counter.next.invoke() for counter in counters]))
    sys.stdin.readline()
for counter in counters:
    counter.terminate()
`
	programs := []*harness.Program{driver(c.Nodes[0], counters), driver(c.Nodes[1], counters)}
	for count := 1; count <= 3; count++ {
		for _, p := range programs {
			turn := fmt.Sprintf("turn %d:", count)
			require.Equal(t, turn+strings.Repeat(fmt.Sprint(" ", count), 6), p.Says(turn))
		}
		if count < 3 {
			c.Nodes[0].Host.Pause()
			time.Sleep(6 * time.Second) // longer than the unreachable timeout
			c.Nodes[0].Host.Resume()
			c.Whole()
		}
		for _, p := range programs {
			p.Tell("")
		}
	}
	for _, p := range programs {
		p.MustEnd()
	}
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
