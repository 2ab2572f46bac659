package route_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

func startedOn(nodes []*node) (total int) {
	for _, n := range nodes {
		total += n.started()
	}
	return total
}

// occupy creates an instance, which never gives way.
func (n *node) occupy(cores float64) {
	d := n.driver(&wirepb.Hello{})
	_, id := d.create("", &wirepb.Options{Cpu: 1000 * cores}, "")
	d.event(id, yr.StateRunning)
}

func TestAGroupGetsItsShareBehindABatch(t *testing.T) {
	for name, row := range map[string]struct {
		nodes    int
		occupied float64 // cores of each node's two
		strategy string
		bundles  []float64
	}{
		"one node":             {nodes: 1, bundles: []float64{0.5, 0.5}},
		"a whole node":         {nodes: 3, strategy: "STRICT_PACK", bundles: []float64{1, 1}},
		"a part of every node": {nodes: 3, strategy: "STRICT_SPREAD", bundles: []float64{1, 1, 1}},
		"more than one node":   {nodes: 4, strategy: "PACK", bundles: []float64{1.5, 1.5, 0.5}},
		"between instances":    {nodes: 3, occupied: 1, strategy: "PACK", bundles: []float64{0.5, 0.5, 0.5}},
	} {
		for _, each := range []time.Duration{callTime, 10 * time.Second} {
			t.Run(fmt.Sprintf("%s, calls of %s", name, each), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					_, nodes := sharingLab(t, slices.Repeat([]yr.Resources{cores(2)}, row.nodes)...)
					for _, n := range nodes {
						n.occupy(row.occupied)
					}
					nodes[0].batchOf(&wirepb.Hello{Job: "batch"}, each)
					home, started := nodes[row.nodes-1], startedOn(nodes)
					d := home.driver(&wirepb.Hello{})
					d.group("g", row.strategy, row.bundles...)
					time.Sleep(each + time.Second)
					require.Equal(t, "created", home.current().Groups()[0].State)
					require.Equal(t, started, startedOn(nodes), "no worker has given way in vain")
					require.Zero(t, nodes[0].current().Counters()["failures_total"], "no running call is killed")
				})
			})
		}
	}
}

func TestAGroupCollectsFractionsOfGPUs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Second) })
		n := newNode(t, cores(2), withFourGPUs)
		batch := n.driver(&wirepb.Hello{})
		f := batch.define(&wirepb.Options{CustomResources: map[string]float64{anyGPU: 1}})
		for range 200 {
			batch.call(f, "sleep 1s")
		}
		time.Sleep(time.Second)
		d, bundle := n.driver(&wirepb.Hello{}), &wirepb.Bundle{Resources: map[string]float64{anyGPU: 0.6}}
		group := &wirepb.ResourceGroup{Name: "g", Bundles: []*wirepb.Bundle{bundle, bundle, bundle}}
		d.askGroup(&wirepb.GroupAsk{Ask: &wirepb.GroupAsk_Create{Create: group}})
		time.Sleep(2 * time.Second)
		require.Equal(t, "created", n.current().Groups()[0].State)
	})
}

func TestGroupsThatCannotBeCompletedStopNoWorker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := sharingLab(t, cores(2), cores(2))
		nodes[1].occupy(2)
		nodes[0].batch(&wirepb.Hello{})
		caller, waiter := nodes[0].driver(&wirepb.Hello{}), nodes[0].driver(&wirepb.Hello{})
		f := caller.define(half)
		caller.result(caller.call(f, "who"))
		started := startedOn(nodes)
		for i := range 40 {
			waiter.group(fmt.Sprint("g", i), "STRICT_SPREAD", 1, 1)
		}
		for range 100 {
			time.Sleep(30 * time.Millisecond)
			caller.result(caller.call(f, "who"))
		}
		require.Equal(t, started, startedOn(nodes))
		waiter.group("possible", "", 0.5)
		time.Sleep(15 * time.Second)
		e, _ := nodes[0].current().Why("possible")
		require.Equal(t, "created", e.State, "the program's other groups do not hold it up")
	})
}

func TestGroupsThatNeedTheSameNodesDoNotDeadlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := sharingLab(t, cores(2), cores(2))
		nodes[0].batch(&wirepb.Hello{})
		for _, n := range nodes {
			n.driver(&wirepb.Hello{}).group(string(n.name), "STRICT_SPREAD", 1.5, 1.5)
		}
		time.Sleep(5 * time.Second)
		states := []string{nodes[0].current().Groups()[0].State, nodes[1].current().Groups()[0].State}
		require.ElementsMatch(t, []string{"created", "pending"}, states)
		require.Zero(t, nodes[0].free()+nodes[1].free(), "the batch has the rest")
	})
}

func TestWhatWasCollectedForAGroupIsReturned(t *testing.T) {
	for name, end := range map[string]func(l *lab, d *driver){
		"the group is removed": func(_ *lab, d *driver) { d.removeGroup("g") },
		"its node dies":        func(l *lab, d *driver) { l.kill(d.n) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, nodes := sharingLab(t, cores(2), cores(1))
				slow := nodes[1].driver(&wirepb.Hello{})
				slow.call(slow.define(&wirepb.Options{Cpu: 1000}), "hold")
				nodes[1].untilHeld()
				nodes[0].batch(&wirepb.Hello{Job: "batch"})
				d := nodes[1].driver(&wirepb.Hello{Job: "gang"})
				d.group("g", "STRICT_SPREAD", 1, 1)
				time.Sleep(3 * time.Second)
				require.Equal(t, map[string]float64{"batch": 0.5, "gang": 0.5}, shares(nodes[0]))
				end(l, d)
				time.Sleep(2 * time.Second)
				require.Equal(t, map[string]float64{"batch": 1}, shares(nodes[0]))
			})
		})
	}
}
