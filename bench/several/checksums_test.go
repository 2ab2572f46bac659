package several

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/bench/figures"
	"yr/test/harness"
)

const remoteGets = `
import json, statistics

@yr.instance
class Maker:
    def make(self, size):
        return [yr.put(b"x" * size)]

def milliseconds(size):
    (ref,) = yr.get(maker.make.invoke(size))
    began = time.perf_counter()
    assert len(yr.get(ref)) == size
    return (time.perf_counter() - began) * 1e3

yr.init()
maker = Maker.options(yr.InvokeOptions(custom_resources={"b": 1})).invoke()
for _ in sys.stdin:
    sizes = {"100 kB": (10**5, 50), "1 MB": (10**6, 30), "100 MB": (10**8, 3)}
    say(json.dumps({name: statistics.median(map(milliseconds, [size] * n)) for name, (size, n) in sizes.items()}))
`

// BenchmarkChecksums times the first get of another node's object, in turns with a release that has no checksums.
func BenchmarkChecksums(b *testing.B) {
	unchecked := os.Getenv("YR_BENCH_UNCHECKED")
	if unchecked == "" {
		b.Skip("make bench-checksums runs it")
	}
	var drivers []*harness.Program
	var senders []*harness.Node
	for _, binary := range []string{harness.Binary(b), unchecked} {
		c := harness.NewComputer(b, 2)
		c.SetEdition("") // checksums are for connections without TLS
		c.Nodes[0].Binary, c.Nodes[1].Binary = binary, binary
		c.StartMasters(1)
		c.Nodes[1].Join()
		drivers, senders = append(drivers, c.Nodes[0].Python(remoteGets)), append(senders, c.Nodes[1])
	}
	table, printed := figures.NewTable(os.Stdout), 0
	measure := func(link string) {
		var rounds [2][]round
		for range figures.Rounds() {
			printed++
			for side, driver := range drivers {
				driver.Tell("round")
				var r round
				require.NoError(b, json.Unmarshal([]byte(strings.Split(driver.Lines("{", printed), "\n")[printed-1]), &r))
				rounds[side] = append(rounds[side], r)
			}
		}
		for _, size := range []string{"100 kB", "1 MB", "100 MB"} {
			var costs []float64
			for i, r := range rounds[0] {
				costs = append(costs, r[size]/rounds[1][i][size])
			}
			table.Row(fmt.Sprintf("get of %s, %s", size, link), "ms", values(rounds[0], size), costs, "with / without <= 1.1")
		}
	}
	measure("unlimited link")
	for _, n := range senders {
		require.NoError(b, n.Host.Limit(10_000))
	}
	measure("10 Gbit/s")
	table.Print()
	for _, driver := range drivers {
		driver.Kill()
	}
}
