//go:build long

package several

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
)

func TestLongReadersOfOneObjectServeEachOther(t *testing.T) {
	const size = 12_000_000
	c := harness.StartComputer(t, 1, 5)
	source, readers := c.Nodes[0], c.Nodes[1:]
	traffic := func(n *harness.Node) (sent, received float64) {
		now, err := n.Host.Traffic()
		require.NoError(t, err)
		return float64(now.Sent) / size, float64(now.Received) / size
	}
	p := source.Python(`
import zlib

@yr.instance
class Reader:
    def check(self, data):
        return zlib.crc32(data)

yr.init()
readers = {n: Reader.options(yr.InvokeOptions(cpu=300, memory=128, custom_resources={n: 1})).invoke() for n in "bcdef"}
yr.get([reader.check.invoke(b"") for reader in readers.values()], timeout=60)
say("ready")
for _ in range(2):
    data = os.urandom(int(sys.argv[1]))
    ref = yr.put(data)
    first = [readers[n].check.invoke(ref) for n in input()]
    later = [readers[n].check.invoke(ref) for n in input()]
    assert yr.get(later + first[1:], timeout=60) == [zlib.crc32(data)] * 4
    say("read")
`, fmt.Sprint(size))
	p.Says("ready")

	// The first two readers are kept from finishing until the others have been referred to them.
	broadcast := func(round int, meanwhile func()) (sentBySource float64) {
		require.NoError(t, source.Host.Limit(8))
		before, _ := traffic(source)
		grows := func(nodes []*harness.Node, by float64, cause string) {
			was := map[string]float64{}
			for _, n := range nodes {
				_, was[n.Name] = traffic(n)
			}
			p.Tell(cause)
			for _, n := range nodes {
				harness.Eventually(t, "bytes for "+n.Name, func() (bool, string) {
					_, received := traffic(n)
					return received > was[n.Name]+by, fmt.Sprint(received)
				})
			}
		}
		grows(readers[:2], 0.01, "bc")
		grows(readers[:1], 0.03, "def")
		meanwhile()
		require.NoError(t, source.Host.Limit(1000))
		p.Lines("read", round)
		after, _ := traffic(source)
		return after - before
	}
	require.Less(t, broadcast(1, func() {}), 4.5, "copies that the source has sent, of five")
	broadcast(2, readers[0].PowerOff)
}
