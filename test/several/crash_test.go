package several

import (
	"fmt"
	"testing"

	"yr/test/harness"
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
