package several

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
)

// What can run again leaves a node that is cut off. Everything else is there when the node returns.
func TestOrdinaryWorkSurvivesAnOutage(t *testing.T) {
	t.Parallel()
	c := harness.StartComputer(t, 1, 2)
	p := driver(c.Nodes[0], `
def make(byte):
    return yr.apis.get_node_id(), bytes([byte]) * 1_000_000

def maker(*args, **options):
    return yr.invoke(return_nums=2)(make).options(on(*args, **options))

@yr.invoke
def total(value):
    return sum(value)

yr.init()
where, repeatable = maker(FAR, retry_times=1).invoke(1)
away = yr.get(where)
other = "b" if away == "c" else "c"
_, only = maker(away).invoke(2)
released = yr.put(bytes(5_000_000))
without_argument = yr.invoke(lambda value: bytes(value)[:900_000]).options(on(away, retry_times=1)).invoke(released)
counter = Seat.options(on(away, name="counter")).invoke()
assert yr.get(counter.count.invoke()) == 1
yr.wait([only, without_argument], 2, timeout=60)
del released
say("cut off", away)
input()

counted = counter.count.invoke()
total = total.options(on(other))
waiting = total.invoke(only)
assert yr.get(total.invoke(repeatable), timeout=60) == 1_000_000
_, needs_the_node = maker(away).invoke(3)
assert yr.wait([counted, waiting, needs_the_node], timeout=1)[0] == []
say("failed over")

assert yr.get(yr.get_instance("counter").count.invoke(), timeout=60) == 3
assert yr.get([counted, waiting], timeout=60) == [2, 2_000_000]
assert yr.get([only, needs_the_node], timeout=60) == [b"\2" * 1_000_000, b"\3" * 1_000_000]
assert yr.get(without_argument, timeout=60) == bytes(900_000)
say("returned")
input()
yr.finalize()
`)
	away := c.Node(strings.TrimPrefix(p.Says("cut off"), "cut off "))
	require.NoError(t, c.Lab.Isolate(away.Host))
	p.Tell("it is cut off")
	p.Says("failed over")
	require.NoError(t, c.Lab.Heal())
	p.Says("returned")

	require.NoError(t, c.Lab.Isolate(away.Host))
	p.Tell("the program ends without it")
	p.MustEnd()
	require.NoError(t, c.Lab.Heal())
	c.Whole()
	mustHoldNothing(t, c)
}
