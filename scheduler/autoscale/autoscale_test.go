package autoscale

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"yr/pkg/quota"
	"yr/pkg/yr"
	"yr/scheduler"
)

const idleTime = 5 * time.Minute

func cores(n int) yr.Resources {
	return yr.Resources{yr.CPU: yr.Amount(float64(n) * 1000), yr.Memory: yr.Amount(float64(n) * 1024)}
}

func with(r yr.Resources, name string, amount float64) yr.Resources {
	r[name] = yr.Amount(amount)
	return r
}

func poolOf(name string, each yr.Resources, least, most int) Pool {
	labels := map[string][]string{yr.PoolLabel: {name}}
	return Pool{Pool: yr.Pool{Name: name, Resources: each, Labels: labels, Min: least, Max: most, IdleTime: idleTime}}
}

func nodeOf(p Pool, id yr.Node, state State, idleFor time.Duration) Node {
	return Node{Node: EmptyNode(&p.Pool, id), Pool: p.Name, State: state, IdleFor: idleFor}
}

func workers(count int, need yr.Resources, rules ...scheduler.Affinity) scheduler.Demand {
	request := scheduler.Request{Need: need, Tenant: "t", Affinities: rules}
	return scheduler.Demand{Count: count, Shape: scheduler.Group{Bundles: []scheduler.Request{request}}}
}

func group(strategy scheduler.Strategy, sizes ...int) scheduler.Demand {
	d := scheduler.Demand{Kind: scheduler.KindGroup, Count: 1, Shape: scheduler.Group{Strategy: strategy}}
	for _, size := range sizes {
		d.Shape.Bundles = append(d.Shape.Bundles, scheduler.Request{Need: cores(size), Tenant: "t"})
	}
	return d
}

func counts(names []string) map[string]int {
	counted := map[string]int{}
	for _, name := range names {
		counted[name]++
	}
	return counted
}

func TestNodesForOneDemand(t *testing.T) {
	pools := []Pool{
		poolOf("gpu", with(cores(8), yr.UnknownGPU, 2), 0, 4), poolOf("large", cores(16), 0, 1), poolOf("small", cores(4), 0, 10),
	}
	rule := func(kind scheduler.Kind, op scheduler.Operator, label string, values ...string) scheduler.Affinity {
		return scheduler.Affinity{Kind: kind, Type: scheduler.Required, Conditions: []scheduler.Condition{{Label: label, Op: op, Values: values}}}
	}
	apart, bundled := workers(3, cores(1), rule(scheduler.OfInstances, scheduler.NotExists, "db")), workers(1, cores(1))
	apart.Shape.Bundles[0].Labels, bundled.Shape.Bundles[0].Group = []scheduler.Label{{Key: "db"}}, "g"
	type added = map[string]int
	for name, row := range map[string]struct {
		demand  scheduler.Demand
		add     added
		outcome Outcome
	}{
		"a burst":                {workers(32, cores(1)), added{"small": 8}, NeedsNode},
		"a large worker":         {workers(1, cores(5)), added{"large": 1}, NeedsNode},
		"overflow starts no GPU": {workers(1000, cores(1)), added{"small": 10, "large": 1}, PoolFull},
		"parts of GPUs":          {workers(5, with(cores(1), yr.AnyGPU, 0.6)), added{"gpu": 3}, NeedsNode},
		"another model":          {workers(1, with(cores(1), "GPU/H100/count", 1)), added{}, NoPool},
		"a chosen pool":          {workers(1, cores(1), rule(scheduler.OfNode, scheduler.In, yr.PoolLabel, "gpu")), added{"gpu": 1}, NeedsNode},
		"a chosen node":          {workers(1, cores(1), rule(scheduler.OfNode, scheduler.In, "NODE_ID", "a")), added{}, NoPool},
		"instances kept apart":   {apart, added{"small": 3}, NeedsNode},
		"work in a bundle":       {bundled, added{}, InBundle},
		"a spread group":         {group(scheduler.StrictSpread, 1, 1, 1), added{"small": 3}, NeedsNode},
		"a packed group":         {group(scheduler.StrictPack, 3, 3), added{"large": 1}, NeedsNode},
		"half of a group":        {group(scheduler.Pack, 16, 16), added{}, PoolFull},
	} {
		d := Decide(Input{Pools: pools, Demand: []scheduler.Demand{row.demand}})
		assert.Equal(t, row.add, counts(d.Add), name)
		assert.Equal(t, row.outcome, d.Outcomes[0], name)
	}
}

func TestTheNextPoolStandsInForOneThatFails(t *testing.T) {
	in := Input{Pools: []Pool{poolOf("spot", cores(4), 0, 1), poolOf("steady", cores(4), 0, 1)}}
	in.Demand = []scheduler.Demand{workers(1, cores(1))}
	assert.Equal(t, []string{"spot"}, Decide(in).Add)
	in.Pools[0].Paused = true
	assert.Equal(t, []string{"steady"}, Decide(in).Add)
}

func TestRemovingAndResuming(t *testing.T) {
	p := poolOf("p", cores(4), 1, 4)
	in := Input{Pools: []Pool{p}, Nodes: []Node{
		nodeOf(p, "old", Ready, 2*idleTime), nodeOf(p, "recent", Ready, idleTime),
		nodeOf(p, "queued", Starting, idleTime), nodeOf(p, "leaving", Draining, idleTime),
	}}
	assert.Equal(t, []yr.Node{"queued", "old"}, Decide(in).Remove, "the minimum stays")
	in.Demand = []scheduler.Demand{workers(3, cores(4))}
	assert.Equal(t, []yr.Node{"leaving"}, Decide(in).Resume)
	in.Pools[0].Min, in.Pools[0].Max = 0, 0
	assert.Equal(t, Decision{Remove: []yr.Node{"queued", "old", "recent"}, Outcomes: []Outcome{NoPool}}, Decide(in))
}

func randomGroup(r *rand.Rand) scheduler.Demand {
	sizes := make([]int, 2+r.IntN(5))
	for i := range sizes {
		sizes[i] = 1 + r.IntN(5)
	}
	strategies := []scheduler.Strategy{scheduler.Anyhow, scheduler.Pack, scheduler.Spread, scheduler.StrictPack, scheduler.StrictSpread}
	return group(strategies[r.IntN(len(strategies))], sizes...)
}

func randomInput(seed uint64) (in Input) {
	r := rand.New(rand.NewPCG(seed, 0))
	for i := range 1 + r.IntN(3) {
		p := poolOf(fmt.Sprint("p", i), cores(2+r.IntN(10)), r.IntN(2), 4+r.IntN(20))
		if r.IntN(4) == 0 {
			p.Resources[yr.UnknownGPU] = yr.Amount(2)
		}
		in.Pools = append(in.Pools, p)
		for range r.IntN(5) {
			n := nodeOf(p, yr.Node(fmt.Sprint("n", len(in.Nodes))), State(r.IntN(4)), time.Duration(r.IntN(3))*idleTime)
			if n.IdleFor == 0 && n.State == Ready {
				n.Available.Sub(cores(r.IntN(3)))
			}
			in.Nodes = append(in.Nodes, n)
		}
	}
	for range r.IntN(5) {
		in.Demand = append(in.Demand, []scheduler.Demand{
			workers(r.IntN(12), cores(1+r.IntN(8))), workers(r.IntN(5), with(cores(1), yr.AnyGPU, 0.5)), randomGroup(r),
		}[r.IntN(3)])
	}
	return in
}

// carriedOut returns the input of the next decision.
func carriedOut(in Input, d Decision) Input {
	in.Nodes = slices.Clone(in.Nodes)
	for i := range in.Nodes {
		switch n := &in.Nodes[i]; {
		case slices.Contains(d.Resume, n.ID):
			n.State = Ready
		case slices.Contains(d.Remove, n.ID) && n.State == Ready:
			n.State = Draining
		case slices.Contains(d.Remove, n.ID):
			n.State = Unavailable
		}
	}
	for _, name := range d.Add {
		p := in.Pools[slices.IndexFunc(in.Pools, func(p Pool) bool { return p.Name == name })]
		// They count as idle, so the next decision removes any that it has no use for.
		in.Nodes = append(in.Nodes, nodeOf(p, yr.Node(fmt.Sprint("n", len(in.Nodes))), Starting, idleTime))
	}
	return in
}

const seeds = 2000

func TestADecisionIsFinalAndEachNewNodeIsNeeded(t *testing.T) {
	for seed := range uint64(seeds) {
		in := randomInput(seed)
		first := Decide(in)
		require.Equal(t, randomInput(seed), in, "seed %d: the input is unchanged", seed)
		next := carriedOut(in, first)
		second := Decide(next)
		assert.Zero(t, len(second.Add)+len(second.Remove)+len(second.Resume), "seed %d: %+v after %+v", seed, second, first)
		for _, n := range in.Nodes {
			if slices.Contains(first.Remove, n.ID) {
				assert.GreaterOrEqual(t, n.IdleFor, idleTime, "seed %d", seed)
				assert.NotContains(t, first.Add, n.Pool, "seed %d: a pool grows and shrinks at once", seed)
			}
		}
		for _, p := range in.Pools {
			own := slices.DeleteFunc(slices.Clone(next.Nodes), func(n Node) bool { return n.Pool != p.Name })
			total := len(own)
			active := len(slices.DeleteFunc(own, func(n Node) bool { return n.State == Draining || n.State == Unavailable }))
			assert.True(t, total == p.Max || total < p.Max && active >= p.Min, "seed %d: %d of %d are active", seed, active, total)
		}
	}
}

func TestTheSchedulerPlacesAGroupOnItsNodesOrItGetsNone(t *testing.T) {
	for seed := range uint64(seeds) {
		r := rand.New(rand.NewPCG(seed, 1))
		in := Input{
			Pools:  []Pool{poolOf("a", cores(2+r.IntN(4)), 0, r.IntN(4)), poolOf("b", cores(4+r.IntN(8)), 0, r.IntN(4))},
			Demand: []scheduler.Demand{randomGroup(r)},
		}
		d, state := Decide(in), &scheduler.State{}
		for _, n := range carriedOut(in, d).Nodes {
			state.Nodes = append(state.Nodes, n.Node)
		}
		placed := scheduler.PlaceGroup(state, in.Demand[0].Shape).Verdict == scheduler.Placed
		require.Equal(t, placed, len(d.Add) > 0, "seed %d", seed)
		require.Equal(t, placed, Feasible(in.Pools, nil, in.Demand[0].Shape), "seed %d", seed)
	}
}

func TestEqualWorkersGetTheFewestNodesWithinTheirQuota(t *testing.T) {
	for seed := range uint64(seeds) {
		r := rand.New(rand.NewPCG(seed, 2))
		size, first, second, maxWorkers, maxCores := 1+r.IntN(8), r.IntN(30), r.IntN(30), r.IntN(80), r.IntN(300)
		d := Decide(Input{
			Pools: []Pool{poolOf("p", cores(8), 0, 100)}, Demand: []scheduler.Demand{workers(first, cores(size)), workers(second, cores(size))},
			Quotas: map[yr.Tenant]quota.Limits{"t": {quota.Instances: float64(maxWorkers), quota.CPU: float64(1000 * maxCores)}},
		})
		allowed, each := min(first+second, maxWorkers, maxCores/size), 8/size
		require.Len(t, d.Add, (allowed+each-1)/each, "seed %d", seed)
		require.Equal(t, allowed < first+second, slices.Contains(d.Outcomes, OverQuota), "seed %d", seed)
	}
}
