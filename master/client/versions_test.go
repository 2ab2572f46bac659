package client

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"yr/master"
	"yr/master/internal/codec"
	"yr/master/masterpb"
)

// leaderOf04 lists one node on each page, and does not say that it checks the members.
type leaderOf04 struct {
	masterpb.MasterClient
	pages map[string]*masterpb.NodeState // by the node before
}

func (l leaderOf04) Nodes(_ context.Context, q *masterpb.NodesRequest, _ ...grpc.CallOption) (*masterpb.NodesResponse, error) {
	n := l.pages[q.GetAfter()]
	return &masterpb.NodesResponse{Nodes: []*masterpb.NodeState{n}, More: l.pages[n.GetMachine().GetId()] != nil}, nil
}

func TestUnderALeaderOf04ANodeChecksTheMembersItself(t *testing.T) {
	c := New(Options{Machine: master.Machine{ID: "new", Identity: "own", Version: "0.5.0"}})
	besideANodeOf03 := func(id, state string) error {
		return c.checkMembers(t.Context(), leaderOf04{pages: map[string]*masterpb.NodeState{
			"":       {State: "ready", Machine: &masterpb.Machine{Id: "leader", Version: "0.4.0"}},
			"leader": {State: state, Machine: &masterpb.Machine{Id: id, Version: "0.3.0"}},
		}})
	}
	require.ErrorContains(t, codec.Refusal(besideANodeOf03("old", "ready")), "upgrade old first")
	require.NoError(t, besideANodeOf03("old", "lost"))
	require.NoError(t, besideANodeOf03("new", "ready"), "its own earlier record")

	c.leaders.current = "10.0.0.1:22773"
	c.absorb(&masterpb.ReportResponse{})
	require.ErrorContains(t, c.Require("edition 0.5", "0.5"), "node 10.0.0.1:22773 runs 0.4")
}
