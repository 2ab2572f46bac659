package several

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
	"yr/test/harness/fault"
)

// Node b has a small store. Before and after its daemon crashes, more results pass through it than it holds.
const bytesThroughACrash = `
import numpy as np

folder = sys.argv[1]

def array(k):
    return np.full(50_000, k)

def until(name):
    while not os.path.exists(f"{folder}/{name}"):
        time.sleep(0.02)

def load():
    open(f"{folder}/loading", "w").close()
    until("loaded")

class SlowToLoad:
    def __reduce__(self):
        return load, ()

@yr.instance
class Model:
    def __init__(self, weights):
        self.weights = weights

    def values(self):
        return np.unique(self.weights).tolist()

    def array(self, k):
        return array(k)

@yr.invoke
def values(_, argument):
    return np.unique(argument).tolist()

def fill(first):
    refs = [model.array.invoke(k) for k in range(first, first + 60)]
    yr.wait(refs, len(refs), 60)
    return refs

yr.init()
model = Model.options(on("b")).invoke(yr.put(array(-1)))
running = values.options(on("b")).invoke(SlowToLoad(), yr.put(array(-2)))
until("loading")
results = fill(0)
say("filled")
sys.stdin.readline()
results += fill(60)
open(f"{folder}/loaded", "w").close()
wrong = [k for k, ref in enumerate(results) if (yr.get(ref, 60) != k).any()]
assert not wrong, f"results that have other bytes: {wrong}"
assert yr.get(model.values.invoke(), 60) == [-1], "an argument that an instance has kept"
assert yr.get(running, 60) == [-2], "an argument that a running call had not read yet"
`

func TestACrashOfADaemonChangesNoBytesThatAreInUse(t *testing.T) {
	t.Parallel()
	c := harness.StartComputer(t, 1, 1, "-s", "values.shared_memory_num=16")
	b := c.Nodes[1]
	p := driver(c.Nodes[0], bytesThroughACrash, t.TempDir())
	p.Says("filled")
	daemon := b.Child()
	b.Kill()
	b.Restarted(daemon)
	p.Tell("restarted")
	p.MustEnd()
	harness.Eventually(t, "an empty store", func() (bool, string) {
		f, err := b.Footprint()
		return err == nil && f["objects"]+f["store_live_bytes"] == 0, fmt.Sprint(f, err)
	})
}

const counterThroughARestart = `
@yr.instance
class Counter:
    count = 0

    def add(self):
        self.count += 1
        return self.count

yr.init()
counter = Counter.invoke()
assert yr.get(counter.add.invoke(), 60) == 1
say("counted")
sys.stdin.readline()
assert yr.get(counter.add.invoke(), 60) == 2
`

// The SDKs wait 10 s for a WELCOME, and then connect again. The abandoned connections stay in the socket's backlog.
func TestProgramsAndWorkersSurviveASlowRestartOfTheDaemon(t *testing.T) {
	t.Parallel()
	n := harness.StartComputer(t, 1, 0).Nodes[0]
	p := driver(n, counterThroughARestart)
	p.Says("counted")
	daemon := n.Child()
	require.NoError(t, fault.Pause(n.Parent()))
	n.Kill()
	time.Sleep(12 * time.Second)
	require.NoError(t, syscall.Kill(n.Parent(), syscall.SIGCONT))
	n.Restarted(daemon)
	p.Tell("restarted")
	p.MustEnd()
}
