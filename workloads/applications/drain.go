package applications

// A node with lasting folders is drained only after their applications have moved. Until then they keep serving there.

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"yr/pkg/skew"
	core "yr/pkg/yr"
	"yr/sdk/go/yr"
	"yr/workloads/appspec"
)

// move is an application that leaves a node before its drain.
type move struct {
	id ID
	to core.Node
}

// Vacate moves the applications whose lasting folders are on a node. If one of them has no node to go to, Vacate fails
// before it moves any. tell gets the plan, and then the notes of each move.
func (a *Applications) Vacate(ctx context.Context, node core.Node, tell func(note string)) error {
	moves, err := a.planMoves(ctx, node)
	if err != nil {
		return err
	}
	for _, m := range moves {
		tell(fmt.Sprintf("%s moves to node %s with its lasting folders", m.id.describe(), m.to))
	}
	for _, m := range moves {
		moved, err := a.Relocate(ctx, m.id, appspec.Relocation{To: m.to})
		if err != nil && ctx.Err() != nil {
			return core.E("drain node "+string(node), core.ResourceConfigError,
				"the time ended while %s was copied; give a longer --timeout", m.id.describe())
		}
		if err != nil {
			return err
		}
		for _, note := range moved.Notes {
			tell(m.id.describe() + ": " + note)
		}
	}
	return nil
}

func (a *Applications) planMoves(ctx context.Context, node core.Node) (moves []move, _ error) {
	ids := a.boundTo(node)
	if len(ids) == 0 {
		return nil, nil
	}
	nodes, err := listNodes(ctx, a.opt.Member)
	if err != nil || !slices.ContainsFunc(nodes, func(n core.NodeView) bool { return n.ID == node && !n.Down() }) {
		return nil, err // a node that is down serves nothing
	}
	for _, id := range ids {
		_, current, err := a.store.current(ctx, id)
		if err != nil {
			return nil, err
		}
		if current.Node != node {
			continue
		}
		to, obstacle := chooseTarget(current, nodes)
		if obstacle != "" {
			return nil, core.E("drain node "+string(node), core.ResourceConfigError,
				"%s has its lasting folders there, and %s. The node stays in use. Move the application with `%s`, "+
					"or stop the node without a drain, which takes the application down meanwhile",
				id.describe(), obstacle, id.relocateCommand("NODE"))
		}
		moves = append(moves, move{id, to})
	}
	return moves, nil
}

// chooseTarget prefers the newest version, so that a rolling upgrade moves an application only once or twice.
func chooseTarget(r *release, nodes []core.NodeView) (to core.Node, obstacle string) {
	if r.Manifest.LastingNode == r.Node {
		return "", "its lasting-node names that node"
	}
	services := r.functions(checkSequence)
	able := slices.DeleteFunc(permanentNodes(nodes), func(n core.NodeView) bool {
		isTooSmall := slices.ContainsFunc(services, func(f *core.Function) bool { return !couldHoldService(n, f) })
		return n.ID == r.Node || !n.State.AcceptsWork() || isTooSmall || skew.Compare(n.Version, foldersRelease) < 0
	})
	if len(able) == 0 {
		return "", "no other ready node outside of pools is large enough for it"
	}
	return slices.MaxFunc(able, func(a, b core.NodeView) int {
		return cmp.Or(skew.Compare(a.Version, b.Version), cmp.Compare(a.Available[core.CPU], b.Available[core.CPU]))
	}).ID, ""
}

func couldHoldService(n core.NodeView, f *core.Function) bool {
	return couldHold(n, &yr.InvokeOptions{CPU: f.CPU, Memory: f.Memory, CustomResources: f.Resources})
}

// boundTo returns the applications whose services name a node as that of their lasting folders.
func (a *Applications) boundTo(node core.Node) (ids []ID) {
	for _, f := range a.opt.Registry.All() {
		if f.Application == "" || f.Environment[core.LastingNodeVariable] != string(node) {
			continue
		}
		urn, _ := core.ParseURN(f.URN) // the registry has checked it
		if id := (ID{Tenant: urn.Tenant, Name: f.Application}); !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// keepNode makes a drain of this node wait for as long as the node has lasting folders.
func (a *Applications) keepNode() {
	blocker := core.Remainder{
		What:   "an application with lasting folders",
		Reason: "move it with `yr apps relocate APP --to NODE`, or remove it",
	}
	a.opt.Member.AddDrainBlocker(blocker, func() bool { return len(a.boundTo(a.opt.Member.Node)) > 0 })
}

func (id ID) describe() string {
	if id.Tenant == core.DefaultTenant {
		return "application " + id.Name
	}
	return fmt.Sprintf("application %s of tenant %s", id.Name, id.Tenant)
}
