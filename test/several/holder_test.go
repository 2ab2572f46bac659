package several

// What programs and operators see of large values while their holders are unreachable or full.

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
)

const holderClient = largeValues + `
from yr.datasystem import KVClient, WriteMode
from yr.datasystem.kv_client import ExistenceOpt

client = KVClient(req_timeout_ms=60_000)
client.init()
EVICT, NX = WriteMode.NONE_L2_CACHE_EVICT, ExistenceOpt.NX
`

func awaitOutput(t *testing.T, n *harness.Node, command, text string) {
	t.Helper()
	says := func() bool { return strings.Contains(n.Yr(strings.Fields(command)...).String(), text) }
	require.Eventually(t, says, time.Minute, 200*time.Millisecond, "`yr %s` does not say %q", command, text)
}

func awaitReplicatedSlots(t *testing.T, n *harness.Node) {
	t.Helper()
	api := n.API()
	defer api.Close()
	require.Eventually(t, func() bool {
		v, err := api.DataSystem(t.Context())
		return err == nil && v.Unreplicated == 0
	}, time.Minute, 100*time.Millisecond)
}

func TestExistNXAndGetAgreeAboutAnUnreachableHolder(t *testing.T) {
	t.Parallel()
	c := harness.StartComputer(t, 1, 1)
	a, b := c.Nodes[0], c.Nodes[1]
	run(b, holderClient+`
client.mset(["single", "replaced", "deleted", "small"], [value(0)] * 3 + [b"small"])
client.set("cached", value(0), EVICT)
client.set("two-0", value(0), second_holder=True)
client.mset(["two-1"], [value(1)], second_holder=True)
yr.kv_write("two-2", value(2), second_holder=True)
[buffer] = client.mcreate(["two-3"], [len(value(3))], second_holder=True)
buffer.MutableData()[:] = value(3)
client.mset_buffer([buffer])
`)
	b.MustYr("ds", "set", "by-command", strings.Repeat("x", 4097), "--second-holder")
	require.Contains(t, a.MustYr("ds", "stat", "by-command"), "b, a")
	awaitReplicatedSlots(t, a)
	b.PowerOff()
	run(a, holderClient+`
many = [f"absent-{k}" for k in range(12_000)]  # several frames
for call in (
    lambda: client.get(["single"]),
    lambda: client.get(["absent", "small", "single"]),
    lambda: client.exist(["small", "single"]),
    lambda: client.exist([*many, "single"]),
    lambda: client.mset(["single"], [b"new"], existence_opt=NX),
):
    with fails(RuntimeError, "RPC unavailable", "yr give-up"):
        call()
for call in (lambda: yr.kv_read(["absent", "single"]), lambda: yr.kv_m_write_tx(["new", "single"], [b"v", b"v"])):
    with fails(RuntimeError, "421002", "yr give-up"):
        call()
assert client.mset(["new", "single"], [b"v", b"v"], existence_opt=NX) == ["single"]

assert client.get(["cached", "small"]) == [None, b"small"] and client.exist(["cached"]) == [False]
assert client.mset(["cached"], [value(1)], EVICT, 0, NX) == []
client.set("replaced", value(2))
assert client.get(["cached", "replaced"]) == [value(1), value(2)]
assert client.get([f"two-{k}" for k in range(4)]) == [value(k) for k in range(4)]

from yr import ray
assert [node["id"] for node in yr.resources()] == ["a"]
assert [(node["Alive"], bool(node["Resources"])) for node in ray.nodes()] == [(True, True), (False, False)]
`)
	require.Contains(t, a.Yr("ds", "get", "deleted").String(), "unreachable")
	require.Contains(t, a.MustYr("ds", "del", "deleted"), "1 deleted")
	for _, command := range []string{"health", "doctor", "nodes", "list instances"} {
		awaitOutput(t, a, command, "yr give-up b")
	}

	a.MustYr("give-up", "b")
	awaitOutput(t, a, "health", "1 large values of keys were lost")
	awaitOutput(t, a, "health", "5 large values of this node's keys wait for a new second holder")
	run(a, holderClient+`
assert client.exist(["single", "two-0"]) == [False, True]
assert client.mset(["single"], [value(5)], existence_opt=NX) == []
assert client.get(["single", "two-0"]) == [value(5), value(0)]
`)
}

func TestAFullSecondHolderFailsTheWrite(t *testing.T) {
	t.Parallel()
	c := harness.NewComputer(t, 3)
	c.StartMasters(1, "-s", "ds_worker.args.second_holder=true", "-s", "values.shared_memory_num=256")
	c.Nodes[1].Join("-s", "values.shared_memory_num=32")
	awaitReplicatedSlots(t, c.Nodes[0])
	run(c.Nodes[0], holderClient+`
client.set("key", value(0))
with fails(RuntimeError, "4202", "nothing was changed", "no other node has memory"):
    yr.kv_write("key", value(1) * 40)
yr.runtime_holder.global_runtime.get_runtime().session.welcome["second_holders"] = False  # as a node of 0.3 says
with fails(RuntimeError, "9012", "too old"):
    yr.kv_write("key", value(1), second_holder=True)
assert client.get(["key"]) == [value(0)]
`)
	c.Nodes[2].Join("-s", "values.shared_memory_num=256")
	c.Whole()
	run(c.Nodes[0], holderClient+`client.set("key", value(1) * 40)`)
	require.Contains(t, c.Nodes[0].MustYr("ds", "stat", "key"), "a, c")
}

func TestAnUpgradedNodeIsASecondHolderAsSoonAsItIsUncordoned(t *testing.T) {
	t.Parallel()
	c := harness.StartComputer(t, 1, 1)
	for _, upgraded := range c.Nodes {
		writer := c.Others(upgraded)[0]
		upgraded.MustYr("drain", upgraded.Name)
		upgraded.Stop()
		c.Again(upgraded)
		upgraded.MustYr("uncordon", upgraded.Name)
		c.Whole()
		writer.MustYr("ds", "set", "key", strings.Repeat("x", 4097), "--second-holder")
	}
}
