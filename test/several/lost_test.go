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

// TestNodeLosesPower ends everything on a node at once while it has work of every kind.
func TestNodeLosesPower(t *testing.T) {
	t.Parallel()
	c := harness.StartComputer(t, 1, 2)
	a := c.Nodes[0]
	p := driver(a, `
@yr.invoke
def slow(seconds):
    time.sleep(seconds)
    return yr.apis.get_node_id()

def made(size):
    return bytes(size)

make = yr.invoke(made)

yr.init()
phoenix = Seat.options(on(FAR, name="phoenix", recover_retry_times=3)).invoke()
life, home = yr.get(phoenix.who.invoke())
mortal = Seat.options(on(home)).invoke()
assert yr.get([mortal.count.invoke() for _ in range(3)]) == [1, 2, 3]
made_there = make.options(on(home)).invoke(5_000_000)
yr.wait(made_there, timeout=60)

@yr.invoke(return_nums=2)
def grow(seed):
    time.sleep(0.1)
    return yr.apis.get_node_id(), bytes(seed) * 3

make_again = yr.invoke(made).options(on(FAR, retry_times=3))
grow = grow.options(on(FAR, retry_times=3))
grown = []
while home not in [yr.get(where) for where, _ in grown]:  # what they are made of is released at once
    grown += [grow.invoke(make_again.invoke(1_000_000)) for _ in range(6)]
    yr.wait([value for _, value in grown], timeout=60)

slow = slow.options(on(home))
once = slow.invoke(600)
slow = slow.options(on(FAR, retry_times=5))
again = [slow.invoke(2) for _ in range(8)]
time.sleep(0.5)
say("lives on", home)
sys.stdin.readline()

# What asked to come back comes back; nobody has to ask twice for what may be repeated.
assert set(yr.get(again, timeout=60)) <= set("bc"), "calls with retries"
assert {len(value) for value in yr.get([value for _, value in grown], timeout=60)} == {3_000_000}, "objects made again"
while True:
    try:
        after = yr.get(phoenix.who.invoke(), timeout=60)
        break
    except yr.YRError as e:
        time.sleep(0.05)
say("rose on", after[1])
assert after[0] != life and after[1] not in ("a", home), after
assert yr.get(yr.get_instance("phoenix").who.invoke()) == after, "its name goes with it"

# What cannot come back says so, and why.
for ended in mortal.count.invoke(), once:
    with fails(yr.YRError, home):
        yr.get(ended, timeout=60)
try:  # its bytes may have been here already
    assert yr.get(made_there, timeout=60) == bytes(5_000_000)
except yr.YRError as e:
    assert home in str(e), e
phoenix.terminate()
say("told")
`)
	home := c.Node(strings.TrimPrefix(p.Says("lives on"), "lives on "))
	require.Contains(t, []string{"b", "c"}, home.Name)
	began := time.Now()
	home.PowerOff()
	p.Tell("it is off")
	p.Says("rose on")
	t.Logf("recovered after %.1f s", time.Since(began).Seconds())
	c.GiveUp(home)
	p.MustEnd()
	c.WholeFor(c.Others(home)...)
	c.Again(home)
	c.Whole()
	run(home, warmUp)
}

// TestIsolatedNodeStopsItsInstancesFirst has an instance leave traces: its second life must begin after its first has ended.
func TestIsolatedNodeStopsItsInstancesFirst(t *testing.T) {
	t.Parallel()
	c := harness.StartComputer(t, 1, 2)
	p := driver(c.Nodes[0], `
import threading

@yr.instance
class Beacon:
    """Shines every 10 ms, whether it is asked or not."""

    def __init__(self, path):
        self.path, self.life = path, os.urandom(4).hex()
        threading.Thread(target=self.shine, daemon=True).start()

    def shine(self):
        with open(self.path, "a") as out:
            while True:
                print(self.life, time.monotonic(), file=out, flush=True)
                time.sleep(0.01)

    def node(self):
        return yr.apis.get_node_id()

yr.init()
path = os.path.join(os.getcwd(), "beacon")
beacon = Beacon.options(on(FAR, recover_retry_times=3)).invoke(path)
home = yr.get(beacon.node.invoke())
say("shines on", home)
sys.stdin.readline()
while True:
    try:
        moved = yr.get(beacon.node.invoke(), timeout=60)
    except yr.YRError:
        time.sleep(0.05)
        continue
    if moved != home:
        break
say("moved to", moved)
sys.stdin.readline()
lives = {}
for line in open(path):
    life, at = line.split()
    lives.setdefault(life, []).append(float(at))
first, second = sorted(lives.values())
assert max(first) < min(second), f"both were alive for {max(first) - min(second):.2f} s"
say("dark for", min(second) - max(first))
`)
	home := c.Node(strings.TrimPrefix(p.Says("shines on"), "shines on "))
	require.NotNil(t, home)
	require.NoError(t, c.Lab.Isolate(home.Host))
	p.Tell("it is alone")
	p.Says("moved to")
	require.NoError(t, c.Lab.Heal())
	c.Whole() // it comes back by itself
	p.Tell("all are back")
	t.Log(p.Says("dark for"))
	p.MustEnd()
	run(home, warmUp)
}

// TestDaemonsDieUnderLoad kills one daemon after the other while a program works on all of them.
func TestDaemonsDieUnderLoad(t *testing.T) {
	t.Parallel()
	c := harness.StartComputer(t, 1, 2)
	for _, n := range c.Nodes {
		run(n, warmUp)
		was := n.Child()
		n.Kill() // a first death opens logs; what comes after is compared
		n.Restarted(was)
	}
	c.Whole()
	run(c.Nodes[0], warmUp)
	before := c.Settled()
	s := fault.Schedule{
		Seed: fault.Seed(), Count: 6,
		Lasts: [2]time.Duration{time.Second, time.Second}, Pauses: [2]time.Duration{0, time.Second},
		Settled: c.Recovered,
	}
	for _, n := range c.Nodes {
		s.Menu = append(s.Menu, fault.Fault{Name: "kill the daemon of " + n.Name, Begin: func() error { n.Kill(); return nil }})
	}
	t.Log(s)
	near := startLoad(t, c.Nodes[0], "a", "call", "create", "object")
	far := startLoad(t, c.Nodes[1], "c", "call", "create", "instance", "object")
	faults, err := s.Run(t.Context())
	require.NoError(t, err)
	require.NoError(t, near.tally(faults).Err())
	counted := far.tally(faults)
	require.NoError(t, counted.Err())
	require.Zero(t, counted.ByKind["call"]["failed"], "calls with retries")
	c.Whole()
	c.MustReturnTo(before)
}

// TestResultsElsewhereOutliveEitherDaemonAndBoth reads large results, and goes on with their maker,
// after each kind of crash.
func TestResultsElsewhereOutliveEitherDaemonAndBoth(t *testing.T) {
	t.Parallel()
	c := harness.StartComputer(t, 1, 2)
	p := driver(c.Nodes[1], `
@yr.instance
class Maker:
    made = 0

    def make(self):
        self.made += 1
        return bytes([self.made]) * 300_000

yr.init()
maker = Maker.options(on("c")).invoke()
for number in (1, 2, 3):
    ref = maker.make.invoke()
    yr.wait([ref])
    say(f"made {number}")
    input()
    assert yr.get(ref) == bytes([number]) * 300_000
yr.finalize()
`)
	for i, nodes := range [][]*harness.Node{c.Nodes[1:2], c.Nodes[2:], c.Nodes[1:]} {
		p.Says(fmt.Sprint("made ", i+1))
		for _, n := range nodes {
			n.Kill()
		}
		p.Tell("killed")
	}
	p.MustEnd()
	mustHoldNothing(t, c)
}
