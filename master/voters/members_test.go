package voters

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/durable/engine"
	"yr/pkg/yr"
)

func TestRemovalMustLeaveARunningMajority(t *testing.T) {
	members := []engine.Member{{Node: "a", Voter: true}, {Node: "b", Voter: true}, {Node: "lost", Voter: true}, {Node: "learner"}}
	var nodes []yr.NodeView
	for _, id := range []yr.Node{"a", "b", "learner"} {
		nodes = append(nodes, yr.NodeView{ID: id, Master: true, State: yr.NodeReady})
	}
	views := Views(nodes, members)
	require.True(t, IsSpare(nodes, members, "learner"))
	require.NoError(t, checkRemoval(views, members, "learner"))
	require.NoError(t, checkRemoval(views, members, "lost"))
	require.ErrorContains(t, checkRemoval(views, members, "b"), "no majority")
	require.ErrorContains(t, checkRemoval(views[:1], members[:1], "a"), "the only master")
}

func TestAStalledMasterDoesNotCountForARemoval(t *testing.T) {
	members := []engine.Member{{Node: "a", Voter: true}, {Node: "b", Voter: true}, {Node: "c", Voter: true}}
	nodes := []yr.NodeView{{ID: "a", State: yr.NodeReady}, {ID: "b", State: yr.NodeReady}, {ID: "c", State: yr.NodeStalled}}
	views := Views(nodes, members)
	require.Equal(t, yr.NodeStalled, views[2].State)
	require.Error(t, checkRemoval(views, members, "a"))
	require.NoError(t, checkRemoval(views, members, "c"))
}
