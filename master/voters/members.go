package voters

// Pure functions over the members of the records.

import (
	"slices"

	"yr/pkg/durable/engine"
	"yr/pkg/yr"
)

// View describes a master.
type View struct {
	Node    yr.Node
	Address string
	Leader  bool
	State   yr.NodeState // ready, joining, or one that has failed
	Reason  string       // explains a state other than "ready"
}

// Count returns the number of members that vote.
func Count(members []engine.Member) (n int) {
	for _, m := range members {
		if m.Voter {
			n++
		}
	}
	return n
}

// Find returns the member of a node.
func Find(members []engine.Member, node yr.Node) (engine.Member, bool) {
	at := slices.IndexFunc(members, func(m engine.Member) bool { return m.Node == node })
	if at < 0 {
		return engine.Member{}, false
	}
	return members[at], true
}

// Views joins the members of the records with what the leader knows of their nodes.
func Views(nodes []yr.NodeView, members []engine.Member) (views []View) {
	for _, m := range members {
		if !slices.ContainsFunc(nodes, func(n yr.NodeView) bool { return n.ID == m.Node }) {
			nodes = append(nodes, yr.NodeView{ID: m.Node, Address: m.Address, State: yr.NodeLost, Reason: "it was stopped, or is long gone"})
		}
	}
	for _, n := range nodes {
		member, isMember := Find(members, n.ID)
		v := View{Node: n.ID, Address: n.Address, Leader: n.Leader, State: yr.NodeReady}
		switch {
		case !isMember && (!n.Master || n.Down()):
			continue
		case n.State.HasFailed():
			v.State, v.Reason = n.State, n.Reason
		case isMember && !member.Voter && IsSpare(nodes, members, n.ID):
			v.State, v.Reason = yr.NodeJoining, "it has a copy of the data, and votes when one more master joins"
		case !member.Voter:
			v.State, v.Reason = yr.NodeJoining, "it does not vote yet"
		}
		views = append(views, v)
	}
	return views
}

// IsSpare reports whether a learner has to wait for another master before it can vote.
func IsSpare(nodes []yr.NodeView, members []engine.Member, node yr.Node) bool {
	return Count(members)%2 == 1 && !slices.ContainsFunc(nodes, func(n yr.NodeView) bool {
		member, _ := Find(members, n.ID)
		return n.ID != node && n.Master && !n.Down() && !member.Voter
	})
}

// checkRemoval refuses to remove a master without which the cluster would stop.
func checkRemoval(masters []View, members []engine.Member, node yr.Node) error {
	if target, _ := Find(members, node); !target.Voter {
		return nil
	}
	left, running := Count(members)-1, 0
	for _, v := range masters {
		if v.Node != node && v.State == yr.NodeReady {
			running++
		}
	}
	switch {
	case left == 0:
		return yr.E("remove master", yr.ParamInvalid, "%s is the only master that votes; the cluster would be gone", node)
	case running <= left/2:
		return yr.E("remove master", yr.ParamInvalid, "only %d of the other %d voters run, which is no majority; remove the lost masters first", running, left)
	}
	return nil
}
