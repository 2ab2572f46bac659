//go:build long

package several

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/gateway/client"
	"yr/test/harness"
)

// remoteDriver runs on a machine where no node was ever started.
const remoteDriver = `
import numpy as np

node, token = sys.argv[1:]
yr.init(yr.Config(server_address=node, auth_token=token, in_cluster=False, enable_tls=False))


@yr.instance
class Counter:
    def __init__(self):
        self.count = 0

    def add(self, array):
        self.count += 1
        return self.count, array + 1


counter, array = Counter.options(yr.InvokeOptions(name="afar")).invoke(), np.arange(300_000)
for turn in range(1, 4):
    if turn > 1:
        sys.stdin.readline()
    refs = [counter.add.invoke(array) for _ in range(20)]
    say("under way", turn)
    answers = yr.get(refs, timeout=60)
    assert [count for count, _ in answers] == list(range(20 * turn - 19, 20 * turn + 1))
    assert all((after == array + 1).all() for _, after in answers)
    say("done", turn)
sys.stdin.readline()
`

// TestLongARemoteDriver works through a network that goes away for a while, then its machine dies.
func TestLongARemoteDriver(t *testing.T) {
	t.Parallel()
	c := harness.NewComputer(t, 2)
	c.StartMasters(1, "--tls=false") // the driver connects without TLS
	node, elsewhere := c.Nodes[0], c.Nodes[1]
	p := driver(elsewhere, remoteDriver, node.Bus(), harness.Token)
	p.Says("done 1")
	p.Tell("again")
	p.Says("under way 2")
	require.NoError(t, c.Lab.Isolate(elsewhere.Host))
	time.Sleep(2 * time.Second) // that long nothing gets through
	require.NoError(t, c.Lab.Heal())
	p.Says("done 2")
	p.Tell("again")
	p.Says("done 3")
	api := node.API()
	defer api.Close()
	began := time.Now()
	p.Kill()
	harness.Eventually(t, "the end of the dead driver's instance", func() (bool, string) {
		page, err := api.Instances(t.Context(), client.Filter{})
		return err == nil && len(page.Items) == 0, fmt.Sprintf("%v %+v", err, page.Items)
	})
	t.Logf("its job ended after %.1f s", time.Since(began).Seconds())
}
