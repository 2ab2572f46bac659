package several

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/sdk/go/datasystem"
	"yr/test/harness"
)

// moving is what the drivers of TestDrainMoves share.
const moving = `
import threading

@yr.invoke
def blob(n):
    return b"x" * n

@yr.invoke
def puts():
    return [yr.put("small"), yr.put(b"y" * 300_000), yr.put([yr.put(b"z" * 200_000)])]

@yr.invoke
def read(refs):
    small, large, (inner,) = yr.get(refs, timeout=60)
    return small, len(large), len(yr.get(inner, timeout=60))

@yr.instance
class Ledger:
    def __init__(self, picklable=True):
        self.entries, self.kept = [], yr.put(b"k" * 100_000)
        self.lock = None if picklable else threading.Lock()

    def add(self, entry):
        self.entries.append(entry)
        return len(self.entries)

    def all(self):
        return self.entries, len(yr.get(self.kept, timeout=60))

    def node(self):
        return yr.apis.get_node_id()

def write(ledger):
    """Call until told to stop; return how to stop, which checks that each call ran once, in order."""
    counts, enough = [], threading.Event()
    def go_on():
        while not enough.wait(0.005):
            counts.append(ledger.add.invoke(len(counts)))
    writer = threading.Thread(target=go_on, daemon=True)
    writer.start()
    def check():
        enough.set()
        writer.join()
        assert yr.get(ledger.node.invoke(), timeout=60) != "b"
        assert yr.get(counts, timeout=60) == list(range(1, len(counts) + 1))
        assert yr.get(ledger.all.invoke(), timeout=60) == (list(range(len(counts))), 100_000)
    return check

def on_b(cls, *args, **options):
    """An instance that runs on b, and could on c."""
    while True:
        made = cls.options(on(FAR, recover_retry_times=1, **options)).invoke(*args)
        if yr.get(made.node.invoke()) == "b":
            return made
        made.terminate(True)
`

// TestDrainMoves: what is in use on a node is as it was when the node has left, and what cannot
// move is named.
func TestDrainMoves(t *testing.T) {
	t.Parallel()
	c := harness.StartComputer(t, 1, 2)
	a, b, third := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	third.MustYr("cordon", "c")
	c.State(third, "cordoned")

	run(b, moving+`
yr.init()
for name, where in ("to a", ""), ("to c", FAR):
    options = on(where, name=name, recover_retry_times=1, custom_extensions={"lifecycle": "detached"})
    assert yr.get(Ledger.options(options).invoke().node.invoke()) == "b"
`)
	p := driver(a, moving+`
yr.init()
result = blob.options(on("b")).invoke(3_000_000)
refs = yr.get(puts.options(on("b")).invoke())
ledger, locked = on_b(Ledger), on_b(Ledger, False)
bound, mortal = Seat.options(on("b", recover_retry_times=1)).invoke(), Seat.options(on("b")).invoke()
yr.wait([result, bound.count.invoke(), mortal.count.invoke(), locked.add.invoke(0)], 4)

checks = [write(ledger), write(yr.get_instance("to a")), write(yr.get_instance("to c"))]
say("working")

sys.stdin.readline()
assert yr.get([locked.add.invoke(1), bound.count.invoke()]) == [2, 2], "what stays goes on"
for stays in locked, bound, mortal:
    stays.terminate(True)
say("ended")

sys.stdin.readline()
for check in checks:
    check()
assert yr.get(read.options(on("c")).invoke(refs), timeout=60) == ("small", 300_000, 200_000)
say("read")

sys.stdin.readline()
assert yr.get(read.options(on("b")).invoke(refs), timeout=60) == ("small", 300_000, 200_000), "where they were made"
say("read again")

sys.stdin.readline()
assert len(yr.get(result, timeout=60)) == 3_000_000
`)
	durable := datasystem.StreamOptions{Durable: true}
	first, orders := openStream(t, b, "clicks", datasystem.StreamOptions{}), openStream(t, b, "orders", durable)
	clicks := []stream{openStream(t, a, "clicks", datasystem.StreamOptions{}), openStream(t, third, "clicks", datasystem.StreamOptions{})}
	first.send(t, 0, 1000)
	clicks[0].receive(t, 0, 400)
	orders.send(t, 0, 500)
	orders.receive(t, 0, 100)
	require.NoError(t, orders.producer.Flush(t.Context())) // behind the acknowledgement
	p.Says("working")
	third.MustYr("uncordon", "c")
	c.State(third, "ready")

	drain := a.Command(a.Binary, "--log-dir-prefix", a.Prefix, "drain", "b", "--timeout", "120s")
	for _, reason := range []string{
		"cannot pickle '_thread.lock'", "no other node has room", "recover_retry_times", `stream "clicks" stays: a program on this node`,
	} {
		drain.Says(reason)
	}
	require.Contains(t, a.MustYr("nodes"), `stream "clicks" stays: a program on this node`)
	p.Tell("end what cannot move")
	p.Says("ended")

	// The streams move while one consumer waits and a producer sends.
	clicks[1].receive(t, 0, 1000)
	sent := 1000
	require.NoError(t, first.client.Close())
	require.NoError(t, orders.client.Close())
	for ; drain.Pause(5); sent++ {
		require.Less(t, sent, 20_000, "the drain does not end")
		clicks[0].send(t, sent, sent+1)
		clicks[1].receive(t, sent, sent+1)
	}
	drain.MustEnd()
	b.Stop()

	clicks[1].send(t, sent, sent+10)
	clicks[0].receive(t, 400, sent+10)
	clicks[1].receive(t, sent, sent+10)
	again, err := clicks[1].client.Consumer(t.Context(), "orders", "of b")
	require.NoError(t, err)
	stream{consumer: again}.receive(t, 100, 500)
	p.Tell("b has left")
	p.Says("read")

	c.Again(b)
	a.MustYr("uncordon", "b")
	c.Whole()
	p.Tell("b is back")
	p.Says("read again")
	for _, n := range c.Nodes { // their IDs still say b
		run(n, `
yr.init()
assert all(yr.get([yr.get_instance(name).add.invoke(0) for name in ("to a", "to c")], timeout=60))
`)
	}
	run(b, `
yr.init()
for name in "to a", "to c":
    yr.get_instance(name).terminate(True)
`)
	crashed := a.Child()
	a.Kill()
	a.Restarted(crashed)
	p.Tell("the daemon that has the unread result has crashed")
	p.MustEnd()
}
