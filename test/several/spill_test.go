package several

import (
	"testing"

	"yr/test/harness"
)

// The node keeps the arguments of calls with retries, in case their results are lost. Here they are twice its store.
func TestArgumentsThatAreKeptForRetriesAreSpilled(t *testing.T) {
	t.Parallel()
	run(harness.StartComputer(t, 1, 1, "-s", "values.shared_memory_num=16").Nodes[0], `
@yr.invoke
def head(data):
    return bytes(data[:100_000])

yr.init()
head = head.options(on("b", retry_times=1))
results = []
for k in range(32):
    results.append(head.invoke(yr.put(bytes([k]) * 1_000_000)))
    assert yr.get(results[k], 60) == bytes([k]) * 100_000
`)
}

func TestArgumentsOfCallsThatRunOnAnotherNodeAreSpilled(t *testing.T) {
	t.Parallel()
	c := harness.NewComputer(t, 2)
	c.StartMasters(1, "-s", "values.shared_memory_num=16")
	c.Nodes[1].Join()
	c.Whole()
	run(c.Nodes[0], `
@yr.invoke
def hold(k, data):
    yr.kv_write(f"running-{k}", b"yes")
    yr.kv_read("end", 60)
    return data == bytes([k]) * 6_000_000

yr.init()
hold = hold.options(on("b"))
results = []
for k in range(4):
    results.append(hold.invoke(k, yr.put(bytes([k]) * 6_000_000)))
    yr.kv_read(f"running-{k}", 60)
yr.kv_write("end", b"yes")
assert all(yr.get(results, 60))
`)
}
