package several

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
)

// Each node has four reducers, whose arguments together do not fit into its store.
func TestAShuffleLargerThanTheStoresIsRightAndMovesEachPieceAboutOnce(t *testing.T) {
	t.Parallel()
	const total = 40 * 40 * 160_000 // bytes
	c := harness.StartComputer(t, 1, 2, "-s", "values.shared_memory_num=20")
	c.Nodes[0].Run(`
PARTS = 40

def piece(row, column):
    return bytes([row, column]) * 80_000

@yr.invoke(return_nums=PARTS, invoke_options=yr.InvokeOptions(cpu=2000))
def split(row):
    return [piece(row, column) for column in range(PARTS)]

@yr.invoke
def wrong_pieces(column, *pieces):
    return [row for row in range(PARTS) if pieces[row] != piece(row, column)]

yr.init()
columns = zip(*[split.invoke(row) for row in range(PARTS)])
wrong = yr.get([wrong_pieces.invoke(k, *column) for k, column in enumerate(columns)], 120)
assert wrong == [[]] * PARTS, wrong
`)
	var fetched uint64
	for _, n := range c.Nodes {
		counters, err := n.Footprint()
		require.NoError(t, err)
		fetched += counters["fetched_bytes_total"]
	}
	t.Logf("the nodes fetched %d of %d bytes", fetched, total)
	require.Positive(t, fetched)
	require.Less(t, fetched, uint64(total*3/2))
}

// The mappers and their workers have ended before the first crash, so no process has the value of any piece.
const shuffleAcrossCrashes = `
NODES = "abc"
SIZES = [10, 200_000, 1_000_000]  # by column; the last column does not fit into a store
ROWS = range(9)

def on(node):
    return yr.InvokeOptions(cpu=100, memory=128, custom_resources={node: 1})

def piece(row, column):
    return bytes([row, column]) * SIZES[column]

def unwrap(value):
    while isinstance(value, list):
        value = yr.get(value[0], 60)
    return value

@yr.instance
class Mapper:
    def plain(self, row, column):
        return piece(row, column)

    def nested(self, row, column):
        return [yr.put(piece(row, column))]

    def nested_twice(self, row, column):
        return [yr.put([yr.put(piece(row, column))]), bytes(200_000)]

@yr.instance
class Reducer:
    def keep(self, refs):
        self.refs = refs

    def wrong_rows(self, column):
        return [row for row in ROWS if unwrap([self.refs[row]]) != piece(row, column)]

yr.init()
mappers = [Mapper.options(on(node)).invoke() for node in NODES]
ways = [way for m in mappers for way in (m.plain, m.nested, m.nested_twice)]
columns = [[ways[row].invoke(row, column) for row in ROWS] for column in range(3)]
yr.wait(sum(columns, []), 27, 60)
for mapper in mappers:
    mapper.terminate(True)
reducers = [Reducer.options(on(node)).invoke() for node in NODES]
yr.get([reducer.keep.invoke(refs) for reducer, refs in zip(reducers, columns)], 60)
del columns
for crash in range(2):  # The second crash also meets the copies that the first reading has left.
    say("ready", crash)
    input()
    wrong = yr.get([reducer.wrong_rows.invoke(column) for column, reducer in enumerate(reducers)], 90)
    assert wrong == [[]] * 3, wrong
`

func TestAShuffleSurvivesCrashesOfDaemons(t *testing.T) {
	t.Parallel()
	cluster := harness.StartComputer(t, 1, 2, "-s", "values.shared_memory_num=16")
	for _, crashed := range []string{"a", "b", "b c", "a b c"} {
		t.Run(crashed, func(t *testing.T) {
			c := cluster.For(t)
			program := c.Node("b").Python(shuffleAcrossCrashes)
			for crash := range 2 {
				program.Says(fmt.Sprint("ready ", crash))
				crashDaemons(c, crashed)
				program.Tell("go on")
			}
			program.MustEnd()
			c.Whole()
			awaitNoObjects(c)
		})
	}
}

// crashDaemons kills the daemons of the named nodes at once, and waits for their next daemons.
func crashDaemons(c *harness.Computer, names string) {
	daemons := map[*harness.Node]int{}
	for name := range strings.FieldsSeq(names) {
		daemons[c.Node(name)] = c.Node(name).Child()
		c.Node(name).Kill()
	}
	for n, daemon := range daemons {
		n.Restarted(daemon)
	}
}

func awaitNoObjects(c *harness.Computer) {
	for _, n := range c.Nodes {
		harness.Eventually(c.T(), "the release of all objects on "+n.Name, func() (bool, string) {
			held, err := n.Footprint()
			return err == nil && held["objects"]+held["loans"]+held["store_live_bytes"] == 0, fmt.Sprint(held, err)
		})
	}
}
