package applications

// Keeps workers with their files: on the node of their lasting folders, or at least off the machines of pools.
// Also keeps them off the nodes that do not know their edition.

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strconv"
	"time"

	"yr/pkg/edition"
	"yr/pkg/skew"
	core "yr/pkg/yr"
	"yr/sdk/go/yr"
	"yr/workloads/ownership"
	"yr/workloads/pool"
	"yr/workloads/tasks"
)

// placementTimeout limits what a worker's start asks the masters, so that workers also start while there is no leader.
const placementTimeout = time.Second

// Placement restricts the nodes of workers that keep files.
type Placement struct {
	Member    *ownership.Member
	SharedDir bool // YR_APPS_DIR is configured, so all nodes are taken to have the same $YR_APP_DATA
}

// Restrict adds a worker's requirements to its spec. It is pool.Options.Restrict.
func (p Placement) Restrict(ctx context.Context, s *pool.Spec) (cordoned core.Node, _ error) {
	ctx, cancel := context.WithTimeout(ctx, placementTimeout)
	defer cancel()
	p.avoidOlderNodes(ctx, s)
	switch {
	case s.Env[core.LastingNodeVariable] != "":
		node := p.lastingNode(ctx, s)
		requireNode(s, yr.LabelTest{Key: "NODE_ID", Values: []string{string(node)}}, node)
		return p.checkLastingNode(ctx, node)
	case s.Env[core.UsesAppDataVariable] != "" && s.Env[core.AppDataVariable] == "" && !p.SharedDir:
		inNoPool := yr.LabelTest{Key: core.PoolLabel, Not: true}
		nodes, err := p.Member.Nodes(ctx)
		able := slices.DeleteFunc(permanentNodes(nodes), func(n core.NodeView) bool { return !couldHold(n, &s.Options) })
		if err != nil || slices.ContainsFunc(able, func(n core.NodeView) bool { return n.ID == s.Overcommit }) {
			requireNode(s, inNoPool, s.Overcommit)
		} else if len(able) > 0 { // otherwise only a pool can run the worker, and its deployment has warned of that
			requireNode(s, inNoPool, able[0].ID)
		}
	}
	return "", nil
}

// checkLastingNode returns the node if it takes no other new work, and fails if it is down.
func (p Placement) checkLastingNode(ctx context.Context, node core.Node) (cordoned core.Node, _ error) {
	nodes, err := p.Member.Nodes(ctx)
	if err != nil {
		return "", nil //nolint:nilerr // workers also start while there is no leader
	}
	if problem := lastingNodeProblem(nodes, node); problem != "" && node != p.Member.Node {
		return "", core.E("no room", core.ResourceNotEnough, "%s", problem)
	}
	if slices.ContainsFunc(nodes, func(n core.NodeView) bool { return n.ID == node && !n.State.AcceptsWork() }) {
		return node, nil
	}
	return "", nil
}

// lastingNodeProblem says why no worker can reach lasting folders, or returns "".
func lastingNodeProblem(nodes []core.NodeView, node core.Node) string {
	if slices.ContainsFunc(nodes, func(n core.NodeView) bool { return n.ID == node && !n.Down() }) {
		return ""
	}
	return "the application's lasting folders are on node " + string(node) + ", which is down or absent; " +
		"start that node, or restore the files from a backup"
}

// avoidOlderNodes excludes the nodes that would ignore a worker's edition. They have joined after its deployment.
func (p Placement) avoidOlderNodes(ctx context.Context, s *pool.Spec) {
	ofJob, _ := s.Options.RuntimeEnv["env_vars"].(map[string]string)
	name := cmp.Or(s.Env[edition.Variable], ofJob[edition.Variable])
	if name == "" || p.Member.CheckEdition(name) == nil {
		return
	}
	able := []string{string(p.Member.Node)}
	nodes, _ := p.Member.Nodes(ctx) // without the list, only this node is known to be new enough
	for _, n := range nodes {
		if n.ID != p.Member.Node && skew.Compare(n.Version, name) >= 0 {
			able = append(able, string(n.ID))
		}
	}
	requireNode(s, yr.LabelTest{Key: "NODE_ID", Values: able}, p.Member.Node)
}

// lastingNode returns the node of a worker's release, unless the application has moved since.
func (p Placement) lastingNode(ctx context.Context, s *pool.Spec) core.Node {
	own, _ := strconv.Atoi(s.Env[tasks.ReleaseVariable])
	_, current, err := store{p.Member.Records}.current(ctx, ID{Tenant: s.Tenant, Name: s.Env["YR_APPLICATION"]})
	if err == nil && current.Number >= own && current.Node != "" {
		return current.Node
	}
	return core.Node(s.Env[core.LastingNodeVariable])
}

// requireNode adds a test to each of the spec's required rules, which are alternatives. overcommit passes the test.
func requireNode(s *pool.Spec, test yr.LabelTest, overcommit core.Node) {
	rules, added := slices.Clone(s.Options.Affinities), false
	for i, rule := range rules {
		if rule.Required && !rule.OfInstances && !rule.Elsewhere {
			rules[i].Tests, added = append(slices.Clip(rule.Tests), test), true
		}
	}
	if !added {
		rules = append(rules, yr.Affinity{Required: true, Tests: []yr.LabelTest{test}})
	}
	s.Options.Affinities = rules
	if s.Overcommit != "" {
		s.Overcommit = overcommit
	}
}

// couldHold reports whether a node would have room for a worker if it were empty.
func couldHold(n core.NodeView, o *yr.InvokeOptions) bool {
	for wanted, amount := range o.CustomResources {
		pattern, err := regexp.Compile("^(?:" + wanted + ")$") // the name of a device is a pattern
		for name, has := range n.Capacity {
			if name == wanted || err == nil && pattern.MatchString(name) {
				amount -= has
			}
		}
		if amount > 0 {
			return false
		}
	}
	return n.Capacity[core.CPU] >= max(o.CPU, pool.MinCPU) && n.Capacity[core.Memory] >= o.Memory
}

// permanentNodes returns the members of the cluster that are no machines of a pool.
func permanentNodes(nodes []core.NodeView) []core.NodeView {
	return slices.DeleteFunc(slices.Clone(nodes), func(n core.NodeView) bool {
		return n.State.HasEnded() || core.IsTemporary(n.Labels)
	})
}

// listNodes returns the nodes that are not lost.
func listNodes(ctx context.Context, m *ownership.Member) ([]core.NodeView, error) {
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	nodes, err := m.Nodes(ctx)
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(n core.NodeView) bool { return n.State.HasEnded() })
	return nodes, core.Wrap("list the nodes", core.Communication, err)
}
