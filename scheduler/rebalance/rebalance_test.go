package rebalance

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

// cluster has nodes of eight cores.
type cluster struct {
	nodes     []yr.NodeView
	instances []yr.InstanceView
}

// with adds a node with instances of so many cores. Negative ones cannot move.
func (c *cluster) with(pool string, cores ...float64) *cluster {
	n := yr.NodeView{
		ID: yr.Node(fmt.Sprint(len(c.nodes))), State: yr.NodeReady, Labels: map[string]string{yr.PoolLabel: pool},
		Capacity: map[string]float64{"CPU": 8}, Available: map[string]float64{"CPU": 8},
	}
	for _, size := range cores {
		need := map[string]float64{"CPU": max(size, -size)}
		n.Available["CPU"] -= need["CPU"]
		id := yr.ID{byte(len(c.instances))} //nolint:gosec // there are at most 48
		c.instances = append(c.instances, yr.InstanceView{ID: id, Node: n.ID, Resources: need, Movable: size > 0})
	}
	c.nodes = append(c.nodes, n)
	return c
}

// settle applies plans until one is empty, and returns the reserved cores of each node.
func (c *cluster) settle(t *testing.T) (used []float64) {
	free := func(id yr.Node) map[string]float64 {
		return c.nodes[slices.IndexFunc(c.nodes, func(n yr.NodeView) bool { return n.ID == id })].Available
	}
	for rounds := 0; ; rounds++ {
		require.LessOrEqual(t, rounds, 2*len(c.instances), "instances move back and forth")
		moves, involved := Plan(c.nodes, c.instances, map[string]int{"fixed": 2}), map[yr.Node]bool{}
		if len(moves) == 0 {
			break
		}
		for _, m := range moves {
			in := &c.instances[m.Instance[0]]
			require.True(t, in.Movable && in.Node == m.From)
			in.Node, involved[m.From], involved[m.To] = m.To, true, true
			free(m.From)["CPU"] += in.Resources["CPU"]
			free(m.To)["CPU"] -= in.Resources["CPU"]
			require.GreaterOrEqual(t, free(m.To)["CPU"], 0.0)
		}
		require.Len(t, involved, 2*len(moves))
	}
	for _, n := range c.nodes {
		used = append(used, 8-n.Available["CPU"])
	}
	return used
}

func TestWhereInstancesEndUp(t *testing.T) {
	of := func(pool string, cores ...float64) *cluster { return new(cluster).with(pool, cores...) }
	cordoned := of("", 2, 2).with("")
	cordoned.nodes[1].State = yr.NodeCordoned
	for name, row := range map[string]struct {
		*cluster
		want []float64
	}{
		"new nodes get their part":         {of("", 2, 2, 2).with("").with(""), []float64{2, 2, 2}},
		"one instance stays":               {of("", 6).with(""), []float64{6, 0}},
		"a small gap stays":                {of("", .5, .5, .5).with(""), []float64{1.5, 0}},
		"a cordoned node gets nothing":     {cordoned, []float64{4, 0}},
		"a spare node gets nothing":        {of("", 4, 4).with("p"), []float64{8, 0}},
		"spare nodes are emptied":          {of("", 4).with("p", 1, 1).with("p", 2), []float64{8, 0, 0}},
		"a pool is packed":                 {of("p", 2).with("p", 2, 2).with("p", 2), []float64{0, 8, 0}},
		"a pool at its minimum is leveled": {of("fixed", 2, 2).with("fixed"), []float64{2, 2}},
		"other work keeps a spare node":    {of("").with("p", 1, -1), []float64{0, 2}},
		"all must fit, or nothing moves":   {of("", 5).with("p", 2, 2), []float64{5, 4}},
	} {
		t.Run(name, func(t *testing.T) { require.Equal(t, row.want, row.settle(t)) })
	}
}

func TestEveryClusterSettles(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 500 {
		c := &cluster{}
		for range 1 + random.IntN(12) {
			cores := make([]float64, random.IntN(5))
			for i := range cores {
				cores[i] = []float64{-1, .25, .5, 1, 2, 2}[random.IntN(6)]
			}
			c.with([]string{"", "p", "fixed"}[random.IntN(3)], cores...)
		}
		c.settle(t)
	}
}
