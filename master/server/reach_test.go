package server_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/master"
	"yr/master/client"
	"yr/master/table"
	"yr/pkg/yr"
	"yr/scheduler"
)

// untilNoticed is enough for the leader to find a node unreachable.
const untilNoticed = table.ProbeEvery + table.MaxProbeFailures*(master.ProbeTimeout+2*time.Second)

// firewall blocks or allows connections to a node. The node's own connections are not affected.
func (w *world) firewall(id yr.Node, blocks bool) { w.net.cable(string(id)+":22773", !blocks) }

func (w *world) probe(ctx context.Context, _ yr.Node, address string) error {
	return w.net.wait(ctx.Done(), address)
}

// requireSecondNode checks the state of b, the second node, and that b gets work only if it is ready.
func requireSecondNode(t *testing.T, a *node, state, reason string) {
	t.Helper()
	nodes, err := a.Nodes(t.Context())
	require.NoError(t, err)
	require.Equal(t, state, nodes[1].State.String())
	require.Contains(t, nodes[1].Reason, reason)
	require.Equal(t, state == "ready", len(a.Sample()) == 1)
	plan, _, err := a.Schedule(t.Context(), scheduler.Request{ID: yr.NewID(), Need: yr.Resources{yr.CPU: yr.Amount(1000)}})
	require.NoError(t, err)
	require.Equal(t, state == "ready", plan.Node == "b")
}

func TestANodeJoinsOnlyIfTheLeaderReachesIt(t *testing.T) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		a := w.join("a")
		w.firewall("b", true)
		for _, timeout := range []time.Duration{4 * time.Second, time.Hour} {
			began := time.Now()
			err := w.node("b", func(o *client.Options) { o.JoinTimeout = timeout }).Open(t.Context())
			require.ErrorIs(t, err, yr.InitConnection)
			require.ErrorContains(t, err, `cannot connect to node "b" at b:22773`)
			require.ErrorContains(t, err, "values.host_ip")
			require.Less(t, time.Since(began), 2*time.Minute)
		}
		nodes, err := a.Nodes(t.Context())
		require.NoError(t, err)
		require.Len(t, nodes, 1)

		time.AfterFunc(5*time.Second, func() { w.firewall("b", false) })
		require.Empty(t, w.join("b").Unreachable())
	})
}

func TestAnUnreachableNodeGetsNoWorkAndKeepsRunning(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		withKeys := func(o *client.Options) { o.OnSlots = func(*yr.SlotMap) {} }
		a, b := w.join("a", withKeys), w.join("b", withKeys)
		a.setLoad(master.Load{Available: cpus(0)})
		for range 10 {
			w.firewall("b", true)
			pass(2 * master.ProbeTimeout)
			requireSecondNode(t, a, "ready", "")
			w.firewall("b", false)
			pass(3 * time.Second)
		}

		w.firewall("b", true)
		for _, leader := range []string{"m0", "m1"} {
			w.election.set(leader)
			pass(untilNoticed)
			requireSecondNode(t, a, "unreachable", "b:22773")
			require.Contains(t, b.Unreachable(), "the leader at "+leader)
			require.Equal(t, yr.NodeKeyless, a.Slots().Nodes[1].State)
		}

		w.firewall("b", false)
		pass(3 * time.Second)
		requireSecondNode(t, a, "ready", "")
		require.Empty(t, b.Unreachable())
		require.Equal(t, yr.NodeReady, a.Slots().Nodes[1].State)
		require.Empty(t, b.told())
	})
}

func TestANodeWithAStalledDiskGetsNoWork(t *testing.T) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		a, b := w.join("a"), w.join("b")
		a.setLoad(master.Load{Available: cpus(0)})
		b.setLoad(master.Load{Available: cpus(4), DiskStalled: true})
		pass(3 * time.Second)
		requireSecondNode(t, a, "stalled", "disk")
		b.setLoad(master.Load{Available: cpus(4)})
		pass(3 * time.Second)
		requireSecondNode(t, a, "ready", "")
	})
}
