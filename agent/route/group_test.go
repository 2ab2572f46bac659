package route_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// askGroup sends a question about resource groups; answers are in d.groups.
func (d *driver) askGroup(m *wirepb.GroupAsk) (corr uint64) {
	d.corr++
	d.send(wire.AppendMessage(nil, wire.GroupAsk, d.corr, m))
	return d.corr
}

func (d *driver) groupAnswer(corr uint64) *wirepb.GroupAnswer {
	d.t.Helper()
	d.until("GROUP_ANSWER", func() bool { return d.groups[corr] != nil })
	return d.groups[corr]
}

// group asks for bundles of so many cores each.
func (d *driver) group(name, strategy string, bundles ...float64) (corr uint64) {
	m := &wirepb.ResourceGroup{Name: name, Strategy: strategy}
	for _, n := range bundles {
		m.Bundles = append(m.Bundles, &wirepb.Bundle{Resources: map[string]float64{yr.CPU: n * 1000}})
	}
	return d.askGroup(&wirepb.GroupAsk{Ask: &wirepb.GroupAsk_Create{Create: m}})
}

// newGroup is group for one that finds room. It returns the nodes of the bundles.
func (d *driver) newGroup(name, strategy string, bundles ...float64) (nodes []string) {
	d.t.Helper()
	answer := d.groupAnswer(d.group(name, strategy, bundles...))
	require.Zero(d.t, answer.GetStatus().GetCode(), answer.GetStatus().GetMessage())
	for _, b := range answer.GetGroups()[0].GetBundles() {
		nodes = append(nodes, b.GetNode())
	}
	return nodes
}

func (d *driver) removeGroup(name string) {
	d.t.Helper()
	corr := d.askGroup(&wirepb.GroupAsk{Ask: &wirepb.GroupAsk_Remove{Remove: name}})
	require.Zero(d.t, d.groupAnswer(corr).GetStatus().GetCode())
}

// free is the CPU in cores that nobody uses or has reserved.
func (n *node) free() float64 {
	_, available := n.current().Capacity()
	return available[yr.CPU].Float() / 1000
}

func (n *node) untilFree(cores float64) {
	n.t.Helper()
	require.Eventually(n.t, func() bool { return n.free() == cores }, 5*time.Second, time.Millisecond, "%v cores are free", n.free())
}

func TestAResourceGroupHasItsRoomForItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, cores(2))
		d := n.driver(&wirepb.Hello{})
		require.Equal(t, []string{"node-1"}, d.newGroup("g", "PACK", 1))
		require.InDelta(t, 1, n.free(), 0)
		outside, inside := d.define(&wirepb.Options{Cpu: 1000}), d.define(&wirepb.Options{Cpu: 1000, ResourceGroup: "g"})
		held := d.call(outside, "hold")
		waits := d.call(d.define(&wirepb.Options{Cpu: 1000, Priority: 1}), "echo outside")
		n.untilHeld()
		require.Equal(t, "inside", d.result(d.call(inside, "echo inside")).text)
		require.Equal(t, "g", n.lastStarted().Env["RG_NAME"])
		d.settle()
		require.NotContains(t, d.results, waits)
		d.removeGroup("g")
		require.Equal(t, "outside", d.result(waits).text)
		n.release("done")
		require.Equal(t, "done", d.result(held).text)
	})
}

func TestWorkInAGroupWaitsForItsBundle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, cores(4))
		d := n.driver(&wirepb.Hello{})
		first := d.group("g", "", 2, 1)
		f := d.define(&wirepb.Options{Cpu: 1000, ResourceGroup: "g", Bundle: 2})
		a, b := d.call(f, "hold"), d.call(f, "hold") // sent before the group is there
		d.groupAnswer(first)
		n.untilHeld()
		d.settle()
		require.Equal(t, 1, n.started())
		n.release("first")
		require.Equal(t, "first", d.result(a).text)
		n.untilHeld()
		n.release("second")
		require.Equal(t, "second", d.result(b).text)
	})
}

func TestWhatNoGroupCanHoldFailsAtOnce(t *testing.T) {
	for name, nodes := range map[string]int{"alone": 0, "in a cluster": 3} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var n *node
				if nodes == 0 {
					n = newNode(t, cores(4))
				} else {
					_, all := newLab(t, cores(4), cores(4), cores(4))
					n = all[0]
				}
				d := n.driver(&wirepb.Hello{})
				d.newGroup("g", "SPREAD", 1, 2)
				for _, c := range []struct {
					options *wirepb.Options
					code    yr.Code
					text    string
				}{
					{&wirepb.Options{ResourceGroup: "other"}, yr.ParamInvalid, `there is no resource group "other"`},
					{&wirepb.Options{ResourceGroup: "g", Bundle: 3}, yr.ParamInvalid, `resource group "g" has bundles 0 to 1 and none with index 2`},
					{&wirepb.Options{ResourceGroup: "g", Cpu: 3000}, yr.ResourceConfigError, `resource group "g"`},
					{&wirepb.Options{ResourceGroup: "g", Cpu: 2000, Bundle: 1}, yr.ResourceConfigError, `resource group "g"`},
				} {
					o := d.result(d.call(d.define(c.options), "echo x"))
					require.Equal(t, c.code, o.code, o.text)
					require.Contains(t, o.text, c.text)
					_, id := d.create("", c.options, "")
					require.Contains(t, d.event(id, yr.StateScheduleFailed).GetStatus().GetMessage(), c.text)
				}
			})
		})
	}
}

func TestAGroupHasAllOfItsBundlesOrNone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := newLab(t, cores(2), cores(2))
		d := nodes[0].driver(&wirepb.Hello{})
		held := d.call(d.define(&wirepb.Options{Cpu: 2000}), "hold")
		nodes[0].untilHeld()
		corr := d.group("g", "STRICT_SPREAD", 1, 1)
		require.Equal(t, "elsewhere", d.result(d.call(d.define(&wirepb.Options{Cpu: 2000}), "echo elsewhere")).text)
		require.NotContains(t, d.groups, corr)
		nodes[0].release("done")
		require.Equal(t, "done", d.result(held).text)
		require.Zero(t, d.groupAnswer(corr).GetStatus().GetCode())
		nodes[0].untilFree(1)
		nodes[1].untilFree(1)
	})
}

func TestAGroupThatFindsNoRoomInTimeFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, cores(2))
		d := n.driver(&wirepb.Hello{})
		held := d.call(d.define(&wirepb.Options{Cpu: 1000}), "hold")
		n.untilHeld()
		bundles := []*wirepb.Bundle{{Resources: map[string]float64{yr.CPU: 1000}}, {Resources: map[string]float64{yr.CPU: 1000}}}
		corr := d.askGroup(&wirepb.GroupAsk{TimeoutMs: 20, Ask: &wirepb.GroupAsk_Create{Create: &wirepb.ResourceGroup{Name: "g", Bundles: bundles}}})
		waits := d.call(d.define(&wirepb.Options{ResourceGroup: "g"}), "echo x")
		require.Equal(t, yr.GroupFailed, yr.Code(d.groupAnswer(corr).GetStatus().GetCode()))
		o := d.result(waits)
		require.Equal(t, yr.GroupFailed, o.code)
		require.Contains(t, o.text, "could not all be reserved within 20ms")
		require.InDelta(t, 1, n.free(), 0)
		n.release("done")
		d.result(held)
		require.Len(t, d.newGroup("g", "", 1), 1) // the name is free
	})
}

func TestAGroupThatIsTooLargeFailsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := newLab(t, cores(2), cores(2))
		d := nodes[0].driver(&wirepb.Hello{})
		require.Equal(t, yr.ResourceConfigError, yr.Code(d.groupAnswer(d.group("g", "STRICT_PACK", 2, 2)).GetStatus().GetCode()))
		require.Len(t, d.newGroup("h", "PACK", 2, 2), 2)
	})
}

func TestTheNameOfAGroupIsUniqueInTheCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := newLab(t, cores(2), cores(2))
		a, b := nodes[0].driver(&wirepb.Hello{}), nodes[1].driver(&wirepb.Hello{})
		a.newGroup("g", "", 1)
		for _, d := range []*driver{a, b} {
			answer := d.groupAnswer(d.group("g", "", 1))
			require.Equal(t, yr.InstanceDuplicated, yr.Code(answer.GetStatus().GetCode()))
		}
		require.Len(t, nodes[1].driver(&wirepb.Hello{Tenant: "other"}).newGroup("g", "", 1), 1)
		b.removeGroup("g") // wherever it is at home
		require.Len(t, b.newGroup("g", "", 1), 1)
	})
}

func TestBundlesLieOnSeveralNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := newLab(t, cores(2), cores(2), cores(2))
		d := nodes[0].driver(&wirepb.Hello{})
		at := d.newGroup("g", "STRICT_SPREAD", 1, 1, 1)
		require.ElementsMatch(t, []string{"a", "b", "c"}, at)
		for i, name := range at {
			in, id := d.create("", &wirepb.Options{Cpu: 1000, ResourceGroup: "g", Bundle: uint32(i + 1)}, "")
			d.event(id, yr.StateRunning)
			require.Equal(t, "1", d.result(d.call(in, "count")).text)
			for _, n := range nodes {
				if string(n.name) == name {
					require.Equal(t, 1, n.started())
					require.Equal(t, "g", n.lastStarted().Env["RG_NAME"])
				}
			}
		}
		_, id := d.create("", &wirepb.Options{Cpu: 1000, ResourceGroup: "g"}, "") // any bundle: all are full
		d.settle()
		require.NotContains(t, d.events, string(id[:]))
		d.removeGroup("g")
		for _, n := range nodes {
			n.untilFree(2)
		}
	})
}

func TestAGroupIsUsedFromOtherNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := newLab(t, cores(1), cores(2))
		owner := nodes[1].driver(&wirepb.Hello{})
		owner.newGroup("g", "", 1, 1)
		d := nodes[0].driver(&wirepb.Hello{})
		f := d.define(&wirepb.Options{Cpu: 1000, ResourceGroup: "g"})
		require.Equal(t, "inside", d.result(d.call(f, "echo inside")).text)
		require.Equal(t, 0, nodes[0].started())
		held := d.call(d.define(&wirepb.Options{Cpu: 1000, ResourceGroup: "g", Bundle: 2}), "hold")
		nodes[1].untilHeld()
		owner.removeGroup("g")
		require.Equal(t, yr.WorkerLost, d.result(held).code)
		o := d.result(d.call(d.define(&wirepb.Options{Cpu: 500, ResourceGroup: "g"}), "echo inside"))
		require.Equal(t, yr.ParamInvalid, o.code, o.text)
	})
}

func TestWhatRunsInAGroupEndsWithIt(t *testing.T) {
	for name, end := range map[string]func(d *driver){
		"removed":     func(d *driver) { d.removeGroup("g") },
		"job ended":   func(d *driver) { d.send(wire.AppendEmpty(nil, wire.Goodbye, 99)) },
		"driver gone": func(d *driver) { _ = d.nc.Close() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, nodes := newLab(t, cores(2), cores(2))
				d := nodes[0].driver(&wirepb.Hello{})
				d.newGroup("g", "STRICT_SPREAD", 1, 1)
				for i := range uint32(2) {
					_, id := d.create("", &wirepb.Options{Cpu: 500, ResourceGroup: "g", Bundle: i + 1}, "")
					d.event(id, yr.StateRunning)
					d.call(d.define(&wirepb.Options{Cpu: 500, ResourceGroup: "g", Bundle: i + 1}), "hold")
					nodes[i].untilHeld()
				}
				end(d)
				for _, n := range nodes {
					n.untilFree(2)
					require.Eventually(t, func() bool { return n.current().Counters()["workers"] == 0 }, 5*time.Second, time.Millisecond)
				}
			})
		})
	}
}

func TestABundleOfALostNodeIsReservedElsewhere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, nodes := newLab(t, cores(1), cores(2), cores(2))
		d := nodes[0].driver(&wirepb.Hello{})
		at := d.newGroup("g", "", 2)
		f := d.define(&wirepb.Options{Cpu: 2000, ResourceGroup: "g", RetryTimes: 1})
		held := d.call(f, "hold")
		lost, other := nodes[1], nodes[2]
		if at[0] == "c" {
			lost, other = other, lost
		}
		lost.untilHeld()
		l.kill(lost)
		other.untilHeld()
		other.release("again")
		require.Equal(t, "again", d.result(held).text)
	})
}

func TestAnIdleWorkerElsewhereMakesRoomInItsGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := newLab(t, cores(1), cores(2))
		d := nodes[0].driver(&wirepb.Hello{RecycleMs: 60_000})
		d.newGroup("g", "", 2)
		for range 3 { // each with options, and so workers, of its own
			f := d.define(&wirepb.Options{Cpu: 2000, ResourceGroup: "g", Labels: []string{yr.NewID().String()}})
			require.Equal(t, "x", d.result(d.call(f, "echo x")).text)
		}
	})
}

func TestABundleLeavesANodeThatIsDrained(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, nodes := newLab(t, cores(1), cores(2), cores(2))
		d := nodes[0].driver(&wirepb.Hello{})
		from, to := nodes[1], nodes[2]
		if d.newGroup("g", "", 2)[0] == "c" {
			from, to = to, from
		}
		l.mu.Lock()
		l.drained[from.name] = true
		l.mu.Unlock()
		from.current().Drain(true, true, false)
		to.untilFree(0)
		from.untilFree(2)
		require.Equal(t, "x", d.result(d.call(d.define(&wirepb.Options{Cpu: 2000, ResourceGroup: "g"}), "echo x")).text)
		require.Equal(t, 1, to.started())
	})
}

func TestBundlesEndWithTheHomeOfTheirGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, nodes := newLab(t, cores(1), cores(2))
		d := nodes[0].driver(&wirepb.Hello{})
		require.Equal(t, []string{"b"}, d.newGroup("g", "", 2))
		nodes[1].untilFree(0)
		l.kill(nodes[0])
		nodes[1].untilFree(2)
	})
}

func TestAGroupOutlivesARestartOfTheDaemonThatHasItsBundle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := newLab(t, cores(1), cores(3))
		d := nodes[0].driver(&wirepb.Hello{})
		d.newGroup("g", "", 2)
		in, id := d.create("", &wirepb.Options{Cpu: 1000, ResourceGroup: "g"}, "")
		d.event(id, yr.StateRunning)
		require.Equal(t, "1", d.result(d.call(in, "count")).text)
		nodes[1].crash()
		require.Equal(t, "2", d.result(d.call(in, "count")).text)
		nodes[1].untilFree(1)
		require.Equal(t, "x", d.result(d.call(d.define(&wirepb.Options{Cpu: 1000, ResourceGroup: "g"}), "echo x")).text)
	})
}

func TestAGroupOutlivesARestartOfItsHome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := newLab(t, cores(3), cores(3))
		d := nodes[0].driver(&wirepb.Hello{Job: "job-1"})
		corr := d.group("g", "STRICT_SPREAD", 2, 2)
		group := d.groupAnswer(corr).GetGroups()[0]
		var handles []uint32
		var ids []yr.ID
		for i := range uint32(2) {
			in, id := d.create("", &wirepb.Options{Cpu: 1000, ResourceGroup: "g", Bundle: i + 1}, "")
			d.event(id, yr.StateRunning)
			require.Equal(t, "1", d.result(d.call(in, "count")).text)
			handles, ids = append(handles, in), append(ids, id)
		}
		nodes[0].crash(d)
		again := wire.AppendMessage(nil, wire.GroupAsk, 1000, &wirepb.GroupAsk{Ask: &wirepb.GroupAsk_Create{Create: group}})
		for i := range ids {
			again = wire.AppendMessage(again, wire.Bind, 0, &wirepb.Bind{Number: handles[i], InstanceId: ids[i][:]})
		}
		d.resume(nil, again)
		for _, in := range handles {
			require.Equal(t, "2", d.result(d.call(in, "count")).text)
		}
		for _, n := range nodes {
			n.untilFree(1)
		}
		require.Equal(t, "x", d.result(d.call(d.define(&wirepb.Options{Cpu: 1000, ResourceGroup: "g"}), "echo x")).text)
		d.removeGroup("g")
		for _, n := range nodes {
			n.untilFree(3)
		}
	})
}

func TestAGroupThatNobodyRemembersIsGivenBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := newLab(t, cores(1), cores(2))
		d := nodes[0].driver(&wirepb.Hello{Job: "job-1"})
		d.newGroup("g", "", 2)
		nodes[1].untilFree(0)
		nodes[0].crash(d)
		d.resume(nil, nil)
		nodes[1].untilFree(2)
	})
}
