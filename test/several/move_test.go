package several

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/test/harness"
)

func TestAnInstanceMovesOnRequest(t *testing.T) {
	t.Parallel()
	c := harness.StartComputer(t, 1, 2)
	p := driver(c.Nodes[0], moving+`
@yr.instance
class Busy:
    def wait(self):
        yr.kv_write("waiting", b"yes")
        return yr.kv_read("end", 120)

yr.init()
ledger = Ledger.options(on(name="ledger", recover_retry_times=1)).invoke()
locked = Ledger.options(on(name="locked", recover_retry_times=1)).invoke(False)
bound = Seat.options(on("b", name="bound", recover_retry_times=1)).invoke()
mortal = Seat.options(on("c", name="mortal")).invoke()
busy = Busy.options(on(FAR, name="busy", recover_retry_times=1)).invoke()
waited = busy.wait.invoke()
yr.kv_read("waiting", 60)
assert yr.get([locked.add.invoke(0), bound.count.invoke(), mortal.count.invoke()]) == [1, 1, 1]
check = write(ledger)
for step in range(4):
    say(f"step {step} on {yr.get(ledger.node.invoke(), timeout=60)}")
    sys.stdin.readline()
check()
yr.kv_write("end", b"yes")
assert yr.get([locked.add.invoke(1), bound.count.invoke(), mortal.count.invoke(), waited]) == [2, 2, 2, b"yes"]
`)
	p.Says("step 0 on a")
	for i, to := range []string{"b", "c", "a"} { // more moves than it has retries, each asked at another node
		require.Contains(t, c.Nodes[i].MustYr("move", "ledger", "--to", to), "runs on node "+to)
		p.Tell("go")
		p.Says(fmt.Sprintf("step %d on %s", i+1, to))
	}
	for args, reason := range map[string]string{
		"locked": "its state cannot be saved", "bound": "no other node has room", "mortal": "recover_retry_times",
		"busy --timeout 100ms": "never between two calls", "nobody": "no instance", "ledger --to z": "no node",
	} {
		refused := c.Nodes[1].Yr(strings.Fields("move " + args)...)
		require.NotZero(t, refused.Code, args)
		require.Contains(t, refused.Err, reason)
	}
	p.Tell("go")
	p.MustEnd()
}

func TestNewNodesGetInstancesAndActors(t *testing.T) {
	t.Parallel()
	settings := []string{"-s", "values.rebalance.enable=true", "-s", "values.rebalance.interval_seconds=1"}
	c := harness.NewComputer(t, 2)
	c.StartMasters(1, settings...)
	p := driver(c.Nodes[0], `
import dataclasses
from yr import actors

@dataclasses.dataclass
class Count:
    value: int = 0

class Counter(actors.Actor[Count]):
    def add(self):
        self.state.value += 1
        return self.state.value, yr.apis.get_node_id()

yr.init()
actors.register(Counter)
third = int(yr.resources()[0]["capacity"]["CPU"] * 0.3)
seats = [Seat.options(on(cpu=third, recover_retry_times=1)).invoke() for _ in range(2)]
counters = [Counter.named(str(k)) for k in range(12)]
for turn in range(1, 1200):
    assert yr.get([seat.count.invoke() for seat in seats], timeout=60) == [turn] * 2
    counts, nodes = zip(*(counter.add() for counter in counters))
    assert set(counts) == {turn}
    if turn == 1:
        say("working")
    if set(nodes) == set(yr.get([seat.node.invoke() for seat in seats])) == {"a", "b"}:
        break
    time.sleep(0.05)
else:
    sys.exit("nothing has moved")
`)
	p.Says("working")
	c.Nodes[1].Join(settings...)
	p.MustEnd()
}

const largeValues = `
def value(k):
    return k.to_bytes(4, "big") * 250_000

yr.init()
`

func TestAFullNodeUsesTheMemoryOfOthers(t *testing.T) {
	t.Parallel()
	c := harness.NewComputer(t, 3)
	c.StartMasters(1, "-s", "values.shared_memory_num=32")
	c.Join(c.Nodes[1:], "-s", "values.shared_memory_num=96")
	c.Whole()
	run(c.Nodes[0], largeValues+`
for k in range(150):  # more than any node has, and some keys again while their old values move
    yr.kv_write(f"key-{k % 120}", value(k))
`)
	c.Nodes[1].MayCrash()
	c.Nodes[1].Kill()
	c.Whole()
	for _, n := range c.Nodes {
		run(n, largeValues+`assert all(yr.kv_read(f"key-{k % 120}", 60) == value(k) for k in range(30, 150))`)
	}
}

func TestMemoryIsRebalancedOnRequest(t *testing.T) {
	t.Parallel()
	settings := []string{"-s", "values.shared_memory_num=64", "-s", "ds_worker.args.enable_memory_rebalance=true"}
	c := harness.NewComputer(t, 2)
	c.StartMasters(1, settings...)
	run(c.Nodes[0], largeValues+`for k in range(50): yr.kv_write(f"key-{k}", value(k))`)
	c.Nodes[1].Join(settings...)
	require.Eventually(t, func() bool {
		views, _ := c.Nodes[0].Views()
		uneven := func(v yr.NodeView) bool { return v.Store.Live < 20e6 || v.Store.Live > 30e6 }
		return len(views) == 2 && !slices.ContainsFunc(views, uneven)
	}, 2*time.Minute, 100*time.Millisecond)
	run(c.Nodes[0], largeValues+`assert all(yr.kv_read(f"key-{k}", 60) == value(k) for k in range(50))`)
}

func TestCachedCopiesGiveWayToValues(t *testing.T) {
	t.Parallel()
	c := harness.StartComputer(t, 1, 1, "-s", "values.shared_memory_num=64")
	run(c.Nodes[0], largeValues+`for k in range(48): yr.kv_write(f"key-{k}", value(k))`)
	run(c.Nodes[1], largeValues+`for k in range(48): yr.kv_read(f"key-{k}")`)
	run(c.Nodes[0], largeValues+`
for k in range(48, 80):
    yr.kv_write(f"key-{k}", value(k))
assert all(yr.kv_read(f"key-{k}", 60) == value(k) for k in range(80))
`)
}
