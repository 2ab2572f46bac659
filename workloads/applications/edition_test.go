package applications

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/edition"
	"yr/pkg/skew"
	"yr/pkg/yr"
	"yr/workloads/ownership"
	"yr/workloads/pool"
)

func requireBesideOldNode(feature, release string) error {
	return skew.Require(skew.Member{Node: "old", Version: "0.4.0"}, feature, release)
}

func TestAnOlderNodePreventsAReleaseAndARollbackWithAnEdition(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster, master *Applications) {
		req := request("one")
		req.Edition = "0.5"
		deploy(t, master, req)

		master.opt.Member.Require = requireBesideOldNode
		deploy(t, master, request("two"))
		_, err := master.Deploy(t.Context(), shop, req)
		require.ErrorContains(t, err, "node old runs 0.4.0")
		_, err = master.Rollback(t.Context(), shop, 1, "")
		require.ErrorIs(t, err, yr.VersionMismatch)
	})
}

func TestWorkersAvoidTheNodesThatWouldIgnoreTheirEdition(t *testing.T) {
	nodes := func(context.Context) ([]yr.NodeView, error) {
		return []yr.NodeView{{ID: "old", Version: "0.4.0"}, {ID: "new", Version: "0.5.0"}}, nil
	}
	p := Placement{Member: ownership.New(ownership.Options{Node: "own", Nodes: nodes, Require: requireBesideOldNode})}
	without, with := pool.Spec{}, pool.Spec{Env: map[string]string{edition.Variable: "0.5"}}
	_, _ = p.Restrict(t.Context(), &without)
	_, _ = p.Restrict(t.Context(), &with)
	require.Empty(t, without.Options.Affinities)
	require.Equal(t, []string{"own", "new"}, with.Options.Affinities[0].Tests[0].Values)
}
