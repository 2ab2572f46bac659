package peer

import (
	"errors"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func TestOnlyNodesOfOneClusterConnect(t *testing.T) {
	restored := yr.NewRestoredClusterID()
	for _, row := range []struct {
		name      string
		a, b      yr.ClusterID
		released  bool // b speaks the protocol without cluster IDs
		isolating int  // how many of the two isolate tenants
		err       error
	}{
		{name: "the same cluster", a: "one", b: "one"},
		{name: "both isolate tenants", isolating: 2},
		{name: "only one isolates tenants", isolating: 1, err: ErrVersion},
		{name: "a new node", a: restored},
		{name: "a restored cluster and its original", a: restored, b: "one", err: ErrOtherCluster},
		{name: "an original that cannot name its cluster", a: restored, released: true, err: ErrVersion},
	} {
		t.Run(row.name, func(t *testing.T) {
			a, b := prepare(t, "a"), prepare(t, "b")
			if row.released {
				b.speaks = speaks{1, 1}
			}
			a.opt.IsolateTenants, b.opt.IsolateTenants = row.isolating > 0, row.isolating > 1
			a.SetCluster(row.a)
			b.SetCluster(row.b)
			a.open()
			b.open()
			for from, to := range map[*node]*node{a: b, b: a} {
				to.Listen("raft")
				conn, err := from.Dial(t.Context(), to.address, "raft")
				require.ErrorIs(t, err, row.err)
				if err == nil {
					_ = conn.Close()
				}
			}
		})
	}
}

func TestANodeAdoptsTheClusterThatItDials(t *testing.T) {
	refusal := errors.New("not this one")
	master := start(t, "master")
	agent := start(t, "agent", func(s *setup) { s.AdoptCluster = func(yr.ClusterID) error { return refusal } })
	master.SetCluster("one")
	master.Listen("rpc")
	_, err := agent.Dial(t.Context(), master.address, "rpc")
	require.ErrorIs(t, err, ErrOtherCluster)
	require.Empty(t, agent.Cluster())

	refusal = nil
	conn, err := agent.Dial(t.Context(), master.address, "rpc")
	require.NoError(t, err)
	_ = conn.Close()
	require.EqualValues(t, "one", agent.Cluster())
}

func TestLearningItsClusterClosesConnectionsOfOthers(t *testing.T) {
	master, agent := start(t, "master"), start(t, "agent")
	agent.SetCluster("old")
	master.Listen("rpc")
	conn, err := agent.Dial(t.Context(), master.address, "rpc")
	require.NoError(t, err)
	defer conn.Close()
	master.SetCluster("new")
	_, err = conn.Read(make([]byte, 1))
	require.ErrorIs(t, err, io.EOF)
}
