//go:build long

package several

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/sdk/go/datasystem"
	"yr/test/harness"
)

// awaitFinding waits until `yr health` has a finding, and checks that `yr doctor` has it too.
func awaitFinding(t *testing.T, n *harness.Node, text string) {
	t.Helper()
	harness.Eventually(t, text, func() (bool, string) {
		out := n.Yr("health").Out
		return strings.Contains(out, text), out
	})
	require.Contains(t, n.Yr("doctor").Out, text)
}

func TestLongNodesBehindAFirewall(t *testing.T) {
	t.Parallel()
	c := harness.NewComputer(t, 3)
	a, b := c.Nodes[0], c.Nodes[1]
	c.StartMasters(1)
	block := func(n *harness.Node, port int) (open func()) {
		undo, err := n.Host.BlockPort(port)
		require.NoError(t, err)
		return func() { require.NoError(t, undo()) }
	}
	for _, row := range []struct {
		port   int
		master bool
	}{{22773, false}, {22773, true}, {32380, true}} {
		open := block(b, row.port)
		r := b.TryJoin(fmt.Sprint("--master=", row.master), "-s", "values.start_timeout_seconds=4")
		require.Equal(t, 1, r.Code, r)
		require.Regexp(t, fmt.Sprintf("cannot connect to .* at %s:%d", b.Host.Address, row.port), r.Err)
		c.WholeFor(a)
		open()
	}

	c.Join(c.Nodes[1:])
	c.Whole()
	open := block(b, 22773)
	c.State(b, "unreachable")
	awaitFinding(t, b, `cannot connect to node "b" at `+b.Bus())
	open()
	c.Whole()
	run(a, warmUp)
}

func TestLongAnOnlyNodeChangesItsAddress(t *testing.T) {
	t.Parallel()
	c := harness.StartComputer(t, 1, 0)
	a := c.Nodes[0]
	last := "before"
	a.MustYr("ds", "set", "stock", last, "--mode", "WRITE_THROUGH_L2_CACHE")
	works := func(when string) {
		t.Helper()
		c.Whole()
		require.Equal(t, last, a.MustYr("ds", "get", "stock"))
		last = when
		a.MustYr("ds", "set", "stock", last, "--mode", "WRITE_THROUGH_L2_CACHE")
		require.Contains(t, a.Run("import yr; yr.init(); print(yr.get(yr.invoke(lambda: 6 * 7).invoke()))"), "42")
	}
	former := a.Bus()
	require.NoError(t, a.Host.Renumber("192.0.2.77"))
	awaitFinding(t, a, "no longer has the address of "+former)
	works("after the change")

	daemon := a.Child()
	a.Kill()
	a.Restarted(daemon)
	works("after a crash")

	a.Stop()
	c.Again(a)
	works("after a restart")
	require.Contains(t, a.MustYr("nodes"), a.Bus())
}

func TestLongAnAgentOfAReplacedClusterSaysSo(t *testing.T) {
	t.Parallel()
	c := harness.StartComputer(t, 1, 1)
	a, b := c.Nodes[0], c.Nodes[1]
	a.PowerOff()
	awaitFinding(t, b, "cut off from its cluster")
	require.NoError(t, os.RemoveAll(a.Session.DataDir))
	c.Again(a)
	awaitFinding(t, b, "cluster has been replaced")
	b.Stop()
	c.Again(b)
	c.Whole()
}

func TestLongADeletedStreamDoesNotReturnWithItsNode(t *testing.T) {
	t.Parallel()
	c := harness.StartComputer(t, 1, 1)
	a, b := c.Nodes[0], c.Nodes[1]
	durable := datasystem.StreamOptions{Durable: true, MaxSize: 64 << 20}
	openStream(t, b, "orders", durable).send(t, 0, 10)
	openStream(t, b, "kept", durable).send(t, 0, 10)
	b.PowerOff()
	c.GiveUp(b)
	a.MustYr("stream", "delete", "orders")
	anew := openStream(t, a, "orders", durable)

	c.Again(b)
	c.Whole()
	openStream(t, b, "orders", durable).send(t, 100, 110)
	anew.receive(t, 100, 110)
	kept := openStream(t, b, "kept", durable)
	kept.receive(t, 0, 10)

	// A node with the same name and a new disk is another node.
	b.PowerOff()
	c.State(b, "unreachable")
	require.NoError(t, os.RemoveAll(b.Session.DataDir))
	c.Again(b)
	_, err := openStream(t, b, "other", durable).client.Producer(t.Context(), "kept", durable)
	require.ErrorIs(t, err, yr.StreamWorkerLost)
	b.MustYr("stream", "delete", "kept")
	kept = openStream(t, b, "kept", durable)
	kept.send(t, 20, 30)
	kept.receive(t, 20, 30)
}
