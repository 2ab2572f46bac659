package table

// Where work fits, and who is shown to whom.

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"yr/master"
	"yr/master/internal/codec"
	"yr/pkg/yr"
	"yr/scheduler"
)

// Place finds room for a request with all living nodes in view, the node local
// first and the room of idle workers last, and holds it back until the node reports that it has begun, or for
// HoldFor. If it was placed, encoded describes the node.
//
// hot: once for every worker that does not fit where it was asked for.
func (t *Table) Place(now time.Time, local yr.Node, r scheduler.Request) (plan scheduler.Plan, encoded []byte) {
	plan = t.cluster.Place(local, r)
	if plan.Verdict == scheduler.Placed && r.RequiredInOrder && r.Group == "" {
		plan = t.preferEarlierRule(plan, r)
	}
	if plan.Verdict == scheduler.Wait && r.Group == "" {
		if instead := scheduler.Place(t.withoutIdle(local), r); instead.Verdict == scheduler.Placed {
			plan = instead
		} else {
			plan.Node = t.cluster.Contend(local, r) // it may hand workers over
		}
	}
	if plan.Verdict == scheduler.Placed {
		return plan, t.encode(t.hold(now, r.ID, plan))
	}
	plan.Verdict, plan.Code, plan.Reason = t.soften(plan.Verdict, plan.Code, plan.Reason, func(s *scheduler.State) scheduler.Verdict {
		return scheduler.Place(s, r).Verdict
	})
	return plan, nil
}

// preferEarlierRule replaces a plan if only idle workers keep the request from a node that its rules rank higher.
func (t *Table) preferEarlierRule(plan scheduler.Plan, r scheduler.Request) scheduler.Plan {
	state := t.withoutIdle(plan.Node) // the planned node wins among equals
	if planned := t.nodes[plan.Node]; len(planned.load.IdleAvailable) == 0 {
		state.Nodes = append(state.Nodes, *t.cluster.Node(planned.index))
	}
	if better := scheduler.Place(state, r); better.Verdict == scheduler.Placed && better.Node != plan.Node {
		return better
	}
	return plan
}

// withoutIdle is the nodes that have idle workers, as they would be without those.
func (t *Table) withoutIdle(local yr.Node) *scheduler.State {
	state := &scheduler.State{Local: local}
	for _, n := range t.live {
		if len(n.load.IdleAvailable) == 0 {
			continue
		}
		s := *t.cluster.Node(n.index)
		s.Available, s.Devices, s.Running = n.load.IdleAvailable.Clone(), slices.Clone(n.load.IdleDevices), maps.Clone(n.load.Running)
		for _, p := range n.held {
			s.Take(p.plan)
		}
		state.Nodes = append(state.Nodes, s)
	}
	return state
}

// PlaceGroup finds room for several requests, all or none, and holds it back. encoded
// describes each of their nodes once.
func (t *Table) PlaceGroup(now time.Time, local yr.Node, g scheduler.Group) (plan scheduler.GroupPlan, encoded [][]byte) {
	plan = t.cluster.PlaceGroup(local, g)
	if plan.Verdict != scheduler.Placed {
		plan.Verdict, plan.Code, plan.Reason = t.soften(plan.Verdict, plan.Code, plan.Reason, func(s *scheduler.State) scheduler.Verdict {
			return scheduler.PlaceGroup(s, g).Verdict
		})
		return plan, nil
	}
	var nodes []*node
	for i, p := range plan.Bundles {
		if n := t.hold(now, g.Bundles[i].ID, p); !slices.Contains(nodes, n) {
			nodes = append(nodes, n)
		}
	}
	for _, n := range nodes {
		encoded = append(encoded, t.encode(n))
	}
	return plan, encoded
}

// hold keeps the room of a placement for it.
func (t *Table) hold(now time.Time, id yr.ID, plan scheduler.Plan) *node {
	n := t.nodes[plan.Node]
	t.cluster.Take(plan)
	if len(n.held) == maxHeld {
		n.held = n.held[1:]
	}
	n.held = append(n.held, placement{id, plan, now})
	t.changed(n)
	return n
}

// soften makes a Wait of what only seems impossible: a node says in its reports, and
// not before, which cards and bundles it has, and an unreachable node may return. place repeats the placement.
func (t *Table) soften(
	v scheduler.Verdict, code yr.Code, reason string, place func(*scheduler.State) scheduler.Verdict,
) (scheduler.Verdict, yr.Code, string) {
	if v != scheduler.Never || code != yr.ResourceConfigError {
		return v, code, reason
	}
	if len(t.silentNodes()) > 0 && place(t.withUnreachable()) != scheduler.Never {
		return scheduler.Wait, yr.ResourceNotEnough, "it needs a node that is unreachable (see `yr nodes`); " + yr.GiveUpAdvice("")
	}
	silent := t.unreported()
	if silent == 0 {
		return v, code, reason
	}
	return scheduler.Wait, yr.ResourceNotEnough,
		fmt.Sprintf("%d of %d nodes have not reported to the leader yet; so far: %s", silent, len(t.live), reason)
}

// withUnreachable is all members, as they last reported themselves.
func (t *Table) withUnreachable() *scheduler.State {
	state := &scheduler.State{}
	for _, n := range slices.Concat(t.live, t.silentNodes()) {
		state.Nodes = append(state.Nodes, n.forScheduler())
	}
	return state
}

func (t *Table) unreported() (count int) {
	for _, n := range t.live {
		if !n.reported {
			count++
		}
	}
	return count
}

// sample chooses up to limit others with room: each is the one with more room of
// two that were drawn.
func (t *Table) sample(reader *node, limit int) [][]byte {
	chosen := make([][]byte, 0, min(limit, len(t.roomy)))
	if len(t.roomy) <= limit {
		for _, i := range t.random.Perm(len(t.roomy)) {
			if n := t.roomy[i]; n != reader {
				chosen = append(chosen, t.encode(n))
			}
		}
		return chosen
	}
	// The chosen gather at the end of roomy, out of the draw's reach.
	for left := len(t.roomy); left > 0 && len(chosen) < limit; left-- {
		i, j := t.random.IntN(left), t.random.IntN(left)
		if t.share(t.roomy[j]) > t.share(t.roomy[i]) {
			i = j
		}
		n := t.roomy[i]
		t.swap(i, left-1)
		if n != reader {
			chosen = append(chosen, t.encode(n))
		}
	}
	return chosen
}

func (t *Table) swap(i, j int) {
	t.roomy[i], t.roomy[j] = t.roomy[j], t.roomy[i]
	t.roomy[i].room, t.roomy[j].room = i, j
}

// share is the part of a node that is free, by whichever resource is scarcer.
func (t *Table) share(n *node) float64 {
	s := t.cluster.Node(n.index)
	return min(
		float64(s.Available[yr.CPU])/float64(s.Capacity[yr.CPU]),
		float64(s.Available[yr.Memory])/float64(s.Capacity[yr.Memory]))
}

// encode describes a living node to others; it is done once for each change.
func (t *Table) encode(n *node) []byte {
	if n.encoded == nil {
		n.encoded = codec.Neighbour(t.neighbour(n))
	}
	return n.encoded
}

func (t *Table) neighbour(n *node) master.Neighbour {
	s := &scheduler.Node{Labels: n.Labels, Cordoned: true}
	if n.alive {
		s = t.cluster.Node(n.index)
	}
	available := make(yr.Resources, len(n.Capacity)) // bundles are the leader's matter
	for name := range n.Capacity {
		available[name] = s.Available[name]
	}
	return master.Neighbour{
		ID: n.ID, Tag: yr.Tag(n.Tag), Address: n.Address, Incarnation: n.Incarnation,
		Capacity: n.Capacity, Available: available, Labels: s.Labels, Cordoned: s.Cordoned, Master: n.Master,
	}
}

// Locate describes the member with this id or, if id is empty, this tag.
// Without one, reason says what became of it.
func (t *Table) Locate(id yr.Node, tag yr.Tag) (encoded []byte, reason string) {
	n, what := t.nodes[id], fmt.Sprintf("node %q", id)
	if id == "" {
		n, what = t.tags[tag], "the node with tag "+tag.String()
	}
	switch {
	case n == nil:
		return nil, what + " is not of this cluster, or was forgotten"
	case n.Life().IsMember():
		return t.encode(n), ""
	}
	return nil, fmt.Sprintf("node %q (%s) %s", n.ID, yr.Tag(n.Tag), n.fate())
}

// fate says what became of a node that is no member.
func (n *node) fate() string {
	if n.Life() == yr.NodeLeft {
		return "left the cluster at " + n.Since.Format(time.RFC3339)
	}
	return "was declared dead at " + n.Since.Format(time.RFC3339)
}
