package autoscale

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"

	"yr/pkg/yr"
	"yr/scheduler"
)

const mb = 1 << 20

func permanentNode(free int, room uint64) Node {
	return Node{Node: EmptyNode(&yr.Pool{Resources: cores(free)}, "master"), Occupancy: scheduler.Occupancy{Room: room}}
}

func TestIdleNodesLeaveAsFarAsTheirDataHasRoom(t *testing.T) {
	p := poolOf("p", cores(1), 0, 4)
	values := scheduler.Occupancy{Values: 80 * mb, Room: 60 * mb}
	results := scheduler.Occupancy{Objects: map[yr.Node]uint64{"master": 80 * mb}, Room: 1000 * mb}
	for name, row := range map[string]struct {
		each       scheduler.Occupancy
		masterRoom uint64
		first      State
		moving     bool
		removed    int
	}{
		"all fits on the master":            {values, 320 * mb, Ready, false, 4},
		"two machines hold the rest":        {values, 140 * mb, Ready, false, 2},
		"a drain under way counts":          {values, 140 * mb, Draining, false, 1},
		"a preemption under way counts":     {values, 140 * mb, Leaving, false, 1},
		"the reports may disagree":          {values, 320 * mb, Ready, true, 0},
		"objects go only to their borrower": {results, 140 * mb, Ready, false, 1},
		"a cache beside a full master":      {scheduler.Occupancy{Room: 140 * mb}, 0, Ready, true, 4},
		"a few bytes beside a full master":  {scheduler.Occupancy{Values: 1000}, 0, Ready, false, 4},
	} {
		in := Input{Pools: []Pool{p}, Nodes: []Node{permanentNode(0, row.masterRoom)}, DataMoving: row.moving}
		for i := range 4 {
			n := nodeOf(p, yr.Node(fmt.Sprint(i)), Ready, idleTime)
			n.Occupancy = row.each
			in.Nodes = append(in.Nodes, n)
		}
		in.Nodes[1].State = row.first
		d := Decide(in)
		assert.Len(t, d.Remove, row.removed, name)
		assert.Empty(t, d.Add, name)
		if row.first == Ready {
			assert.Len(t, d.Full, 4-row.removed, name)
		}
	}
}

func TestPreemptedDataGetsOneMachine(t *testing.T) {
	p := poolOf("p", cores(1), 0, 4)
	in := Input{Pools: []Pool{p}, Nodes: []Node{permanentNode(0, 10*mb), nodeOf(p, "old", Leaving, 0)}}
	in.Nodes[1].Values = 80 * mb
	assert.Equal(t, []string{"p"}, Decide(in).Add)
	in.Nodes = append(in.Nodes, nodeOf(p, "new", Starting, idleTime))
	assert.Equal(t, Decision{Needed: []yr.Node{"new"}, Outcomes: []Outcome{}}, Decide(in))
}

// serving returns a node on which only a service has run for the idle time.
func serving(p Pool, id yr.Node, need yr.Resources) Node {
	n := nodeOf(p, id, Ready, 0)
	n.Take(scheduler.NewFit(scheduler.Request{Need: need})(n.Node)[0])
	n.Movable, n.MovableFor = []scheduler.Demand{workers(1, need)}, idleTime
	return n
}

func TestSmallWorkLeavesALargeMachine(t *testing.T) {
	small, large := poolOf("small", cores(2), 0, 4), poolOf("large", with(cores(8), yr.UnknownGPU, 1), 0, 4)
	beside := func(n Node) func(*Input) { return func(in *Input) { in.Nodes = append(in.Nodes, n) } }
	for name, row := range map[string]struct {
		change func(*Input)
		want   string // added and removed
	}{
		"a smaller machine is requested first": {func(*Input) {}, "[small] []"},
		"while that boots":                     {beside(nodeOf(small, "s", Starting, 0)), "[] []"},
		"when that is ready":                   {beside(nodeOf(small, "s", Ready, 0)), "[] [a]"},
		"a permanent node has room":            {beside(permanentNode(1, 0)), "[] [a]"},
		"two equal machines become one":        {beside(serving(large, "b", cores(2))), "[] [a]"},
		"an idle equal machine saves nothing":  {beside(nodeOf(large, "b", Ready, idleTime/2)), "[small] []"},
		"a batch has run lately":               {func(in *Input) { in.Nodes[0].MovableFor /= 2 }, "[] []"},
		"the minimum keeps it anyway":          {func(in *Input) { in.Pools[1].Min = 1 }, "[] []"},
		"keep_workers":                         {func(in *Input) { in.Pools[1].KeepsWorkers = true }, "[] []"},
		"its data has no room":                 {func(in *Input) { in.Nodes[0].Values = 80 * mb }, "[] []"},
		"the work fits nowhere else":           {func(in *Input) { in.Nodes[0] = serving(large, "a", cores(3)) }, "[] []"},
		"the work is not small":                {func(in *Input) { in.Nodes = []Node{serving(large, "a", cores(5)), permanentNode(8, 0)} }, "[] []"},
	} {
		in := Input{Pools: []Pool{small, large}, Nodes: []Node{serving(large, "a", cores(1))}}
		row.change(&in)
		d := Decide(in)
		assert.Equal(t, row.want, fmt.Sprint(d.Add, d.Remove), name)
	}
}

func TestWorkGoesToTheSmallestMachineThatFits(t *testing.T) {
	cluster := scheduler.NewCluster()
	cluster.Add(serving(poolOf("large", cores(8), 0, 1), "large", cores(7)).Node)
	cluster.Add(nodeOf(poolOf("small", cores(2), 0, 1), "small", Ready, 0).Node)
	assert.EqualValues(t, "small", cluster.Place("", scheduler.Request{Need: cores(1)}).Node)
}
