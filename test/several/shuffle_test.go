package several

import (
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
