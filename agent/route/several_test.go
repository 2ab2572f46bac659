package route_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/test/harness/known"
)

func TestWorkThatDoesNotFitRunsOnAnotherNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := newLab(t, cores(1), cores(2))
		d := nodes[0].driver(&wirepb.Hello{})
		f := d.define(&wirepb.Options{Cpu: 2000})
		require.Equal(t, "hello", d.result(d.call(f, "echo hello")).text)
		require.Equal(t, 0, nodes[0].started())
		require.Equal(t, 1, nodes[1].started())
	})
}

func TestWorkSpreadsOverNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := newLab(t, cores(1), cores(1), cores(1))
		d := nodes[0].driver(&wirepb.Hello{})
		f := d.define(&wirepb.Options{Cpu: 1000})
		var held []yr.ID
		for range 3 {
			held = append(held, d.call(f, "hold"))
		}
		for _, n := range nodes {
			n.untilHeld()
		}
		for _, n := range nodes {
			n.release(string(n.name))
		}
		all := ""
		for _, id := range held {
			all += d.result(id).text
		}
		require.ElementsMatch(t, strings.Split("abc", ""), strings.Split(all, ""))
	})
}

func TestACancelledCallLeavesTheOthersOfItsWorkerAlone(t *testing.T) {
	t.Run("on its own node", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			_, nodes := newLab(t, cores(2))
			cancelBesideOthers(t, nodes[0].driver(&wirepb.Hello{}), nodes[0])
		})
	})
	t.Run("on another node", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			_, nodes := newLab(t, cores(1), cores(2))
			cancelBesideOthers(t, nodes[0].driver(&wirepb.Hello{}), nodes[1])
		})
	})
}

// cancelBesideOthers cancels calls that share a worker on node n with a call that nobody cancels.
func cancelBesideOthers(t *testing.T, d *driver, n *node) {
	f := d.define(&wirepb.Options{Cpu: 2000})
	cancel := func(id yr.ID) {
		d.send(wire.AppendMessage(nil, wire.Cancel, 0, &wirepb.Cancel{Ids: [][]byte{id[:]}, Force: true}))
		require.Contains(t, d.result(id).text, "cancelled")
	}
	for range 10 { // quick calls are sent ahead
		require.Equal(t, "x", d.result(d.call(f, "echo x")).text)
	}
	running, behind := d.call(f, "hold"), d.call(f, "echo y")
	n.untilHeld()
	cancel(behind)
	n.release("done")
	require.Equal(t, "done", d.result(running).text)

	running, behind = d.call(f, "hold"), d.call(f, "echo z")
	n.untilHeld()
	cancel(running)
	require.Equal(t, "z", d.result(behind).text)
	require.Equal(t, 2, n.started(), "the process that ran the cancelled call had to end")
}

func TestImpossibleWorkFailsAtOnceInACluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := newLab(t, cores(1), cores(2))
		d := nodes[0].driver(&wirepb.Hello{})
		f := d.define(&wirepb.Options{Cpu: 3000})
		require.Equal(t, yr.ResourceConfigError, d.result(d.call(f, "echo hello")).code)
	})
}

func TestAnInstanceOnAnotherNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := newLab(t, cores(1), cores(2))
		d := nodes[0].driver(&wirepb.Hello{})
		in, id := d.create("", &wirepb.Options{Cpu: 2000}, "")
		for i := range 200 {
			require.Equal(t, fmt.Sprint(i+1), d.result(d.call(in, "count")).text)
		}
		require.Equal(t, int32(0), d.request(func(corr uint64) []byte {
			return wire.AppendMessage(nil, wire.Kill, corr, &wirepb.Kill{InstanceId: id[:], Wait: true})
		}).GetCode())
		require.Equal(t, yr.InstanceExited, d.result(d.call(in, "count")).code)
	})
}

func TestANamedInstanceIsFoundFromEverywhere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := newLab(t, cores(1), cores(1), cores(1))
		first := nodes[0].driver(&wirepb.Hello{})
		in, id := first.create("counter", &wirepb.Options{Cpu: 500}, "")
		first.event(id, yr.StateRunning)
		require.Equal(t, "1", first.result(first.call(in, "count")).text)
		for i, n := range nodes[1:] {
			d := n.driver(&wirepb.Hello{})
			d.corr++
			d.send(wire.AppendMessage(nil, wire.Lookup, d.corr, &wirepb.Lookup{Name: "counter"}))
			d.until("FOUND", func() bool { return d.found[d.corr] != nil })
			require.True(t, d.found[d.corr].GetFound())
			d.numbers++
			d.send(wire.AppendMessage(nil, wire.Bind, 0, &wirepb.Bind{Number: d.numbers, InstanceId: d.found[d.corr].GetInstanceId()}))
			var calls []yr.ID
			for range 50 {
				calls = append(calls, d.call(d.numbers, "count"))
			}
			for k, c := range calls {
				require.Equal(t, fmt.Sprint(2+50*i+k), d.result(c).text)
			}
			same, sameID := d.create("counter", &wirepb.Options{Cpu: 500, GetIfExists: true}, "")
			require.Equal(t, "x", d.result(d.call(same, "echo x")).text)
			d.until("the bound instance", func() bool { return len(d.events[sameID.String()].GetBoundTo()) > 0 })
			require.Equal(t, id[:], d.events[sameID.String()].GetBoundTo())
		}
	})
}

func TestANameIsRefusedToAnotherClass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := newLab(t, cores(1), cores(1))
		first := nodes[0].driver(&wirepb.Hello{})
		_, id := first.create("shape", &wirepb.Options{Cpu: 500}, "")
		first.event(id, yr.StateRunning)
		for _, n := range nodes {
			d := n.driver(&wirepb.Hello{})
			in, _ := d.createOf("m.Square", "shape", &wirepb.Options{Cpu: 500}, "")
			refused := d.result(d.call(in, "count"))
			require.Equal(t, yr.InstanceDuplicated, refused.code)
			require.Contains(t, refused.text, "m.Square")
			require.Contains(t, refused.text, id.String()+" of class m.C on node "+string(nodes[0].name))
			in, _ = d.createOf("another.C", "shape", &wirepb.Options{Cpu: 500}, "") // a program's own definition of the class
			require.Equal(t, "x", d.result(d.call(in, "echo x")).text)
		}
	})
}

func TestAPlacedInstanceJoinsTheHolderOfItsNameOnlyIfItAsks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := newLab(t, cores(1), cores(1))
		first := nodes[0].driver(&wirepb.Hello{})
		_, id := first.create("box", &wirepb.Options{Cpu: 500}, "")
		first.event(id, yr.StateRunning)
		for _, n := range nodes {
			d := n.driver(&wirepb.Hello{})
			in, _ := d.create("box", &wirepb.Options{Cpu: 500, Placement: yr.NewID().String()}, "")
			refused := d.result(d.call(in, "echo x"))
			require.Equal(t, yr.InstanceDuplicated, refused.code)
			require.Contains(t, refused.text, id.String()+" on node "+string(nodes[0].name))
			in, _ = d.create("box", &wirepb.Options{Cpu: 500, Placement: yr.NewID().String(), GetIfExists: true}, "")
			require.Equal(t, "x", d.result(d.call(in, "echo x")).text)
		}
	})
}

// put puts n bytes into shared memory of the driver's node.
func (d *driver) put(n int, k byte) yr.ID {
	id := d.id()
	place := d.slab(n)
	f, err := d.n.store.File(place.Segment, place.Generation, true, d.prefix.ID(0))
	require.NoError(d.t, err)
	defer f.Close()
	_, err = f.WriteAt(bytes.Repeat([]byte{k}, n), int64(place.Offset)) //nolint:gosec // small
	require.NoError(d.t, err)
	d.send(wire.AppendObject(nil, wire.PutType, 0, id, &wire.Value{Kind: wire.Placed, Place: place}))
	return id
}

// slab leases room for n bytes.
func (d *driver) slab(n int) yr.Place {
	d.corr++
	corr := d.corr
	d.send(wire.AppendMessage(nil, wire.Lease, corr, &wirepb.LeaseRequest{Size: uint64(n)})) //nolint:gosec // small
	d.until("LEASED", func() bool { return d.leased[corr] != nil })
	l := d.leased[corr]
	require.Zero(d.t, l.GetStatus().GetCode())
	return yr.Place{Segment: l.GetSegment(), Generation: l.GetGeneration(), Length: uint64(n)} //nolint:gosec // small
}

func TestALargeArgumentGoesWhereTheWorkIs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := newLab(t, cores(1), cores(2))
		d := nodes[0].driver(&wirepb.Hello{})
		f := d.define(&wirepb.Options{Cpu: 2000})
		object := d.put(3<<20, 'x')
		for range 5 { // the bytes come once
			require.Equal(t, fmt.Sprint(3<<20), d.result(d.call(f, "size", object)).text)
		}
		require.Equal(t, uint64(3<<20), nodes[1].current().Counters()["fetched_bytes_total"])
		d.send(wire.AppendIDs(nil, wire.Release, 0, []yr.ID{object}))
		require.Eventually(t, func() bool { return nodes[1].store.Stats().Objects == 0 }, 5*time.Second, time.Millisecond)
	})
}

func TestALargeResultComesHome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := newLab(t, cores(1), cores(2))
		d := nodes[0].driver(&wirepb.Hello{})
		f := d.define(&wirepb.Options{Cpu: 2000})
		id := d.call(f, "large 3000000")
		v := d.result(id).v[0]
		require.Equal(t, wire.Placed, v.Kind)
		b, err := nodes[0].store.Read(v.Place)
		require.NoError(t, err)
		require.Equal(t, bytes.Repeat([]byte{'y'}, 3000000), b)
		require.Equal(t, "3000000", d.result(d.call(f, "size", id)).text)
		d.send(wire.AppendIDs(nil, wire.Release, 0, []yr.ID{id}))
		require.Eventually(t, func() bool {
			return nodes[0].store.Stats().Objects == 0 && nodes[1].store.Stats().Objects == 0
		}, 5*time.Second, time.Millisecond)
	})
}

func TestADriversEndCleansUpEverywhere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := newLab(t, cores(1), cores(2))
		d := nodes[0].driver(&wirepb.Hello{})
		f := d.define(&wirepb.Options{Cpu: 1000})
		d.create("", &wirepb.Options{Cpu: 1000}, "")
		id := d.call(f, "hold")
		d.call(f, "first", id)
		nodes[1].untilHeld()
		_ = d.nc.Close()
		for _, n := range nodes {
			require.Eventually(t, func() bool {
				c := n.current().Counters()
				return c["workers"] == 0 && c["jobs"] == 0 && c["objects"] == 0 && c["calls"] == 0
			}, 5*time.Second, time.Millisecond, "%v", n.current().Counters())
		}
	})
}

func TestALostNodesCallsAreRetriedElsewhere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, nodes := newLab(t, cores(1), cores(2), cores(2))
		d := nodes[0].driver(&wirepb.Hello{})
		again := d.define(&wirepb.Options{Cpu: 2000, RetryTimes: 1})
		once := d.define(&wirepb.Options{Cpu: 1500})
		a := d.call(again, "hold")
		require.Eventually(t, func() bool { return nodes[1].started()+nodes[2].started() == 1 }, 5*time.Second, time.Millisecond)
		b := d.call(once, "hold")
		nodes[1].untilHeld()
		nodes[2].untilHeld()
		l.kill(nodes[1])
		lost := a
		if d.heldOn(nodes[2]) == "again" {
			lost = b
		}
		if lost == b {
			o := d.result(b)
			require.Equal(t, yr.WorkerLost, o.code)
			require.Contains(t, o.text, "node b was lost")
		}
		nodes[2].release("done")
		if lost == a {
			require.Equal(t, "done", d.result(b).text)
			nodes[2].untilHeld()
			nodes[2].release("done")
		}
		require.Equal(t, "done", d.result(a).text)
	})
}

// heldOn says which of the two functions of the test above a node runs.
func (d *driver) heldOn(n *node) string {
	_, free := n.current().Capacity()
	if free[yr.CPU] == 0 {
		return "again"
	}
	return "once"
}

func TestARecoverableInstanceComesBackOnAnotherNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, nodes := newLab(t, cores(1), cores(2), cores(2))
		d := nodes[0].driver(&wirepb.Hello{})
		in, id := d.create("", &wirepb.Options{Cpu: 2000, RecoverRetryTimes: 1}, "")
		d.event(id, yr.StateRunning)
		at := nodes[1]
		if nodes[1].started() == 0 {
			at = nodes[2]
		}
		held := d.call(in, "hold")
		at.untilHeld()
		l.kill(at)
		other := nodes[1]
		if at == other {
			other = nodes[2]
		}
		other.untilHeld()
		other.release("again")
		require.Equal(t, "again", d.result(held).text)
	})
}

func TestAReferenceInsideAResultOfAnotherNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := newLab(t, cores(1), cores(2))
		d := nodes[0].driver(&wirepb.Hello{})
		f := d.define(&wirepb.Options{Cpu: 2000})
		id := d.call(f, "wrap inner")
		o := d.result(id)
		require.Equal(t, 1, o.v[0].Contains.Len())
		inner := o.v[0].Contains.At(0)
		d.send(wire.AppendIDs(wire.AppendIDs(nil, wire.Retain, 0, []yr.ID{inner}), wire.Get, 0, []yr.ID{inner}))
		d.until("the inner object", func() bool { _, ok := d.objects[inner]; return ok })
		require.Equal(t, "inner", d.objects[inner].text)
		d.send(wire.AppendIDs(nil, wire.Release, 0, []yr.ID{id}))
		d.settle()
		d.send(wire.AppendIDs(nil, wire.Release, 0, []yr.ID{inner}))
		require.Eventually(t, func() bool {
			return nodes[0].current().Counters()["objects"] == 0 && nodes[1].current().Counters()["objects"] == 0
		}, 5*time.Second, time.Millisecond)
	})
}

func TestWorkGoesOnWhileTheHirersDaemonRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := newLab(t, cores(1), cores(3))
		d := nodes[0].driver(&wirepb.Hello{Job: "job-1"})
		f := d.define(&wirepb.Options{Cpu: 2000})
		held := d.call(f, "hold")
		nodes[1].untilHeld()
		nodes[0].crash(d)
		d.resume(nil, append(defineFrame(f, &wirepb.Options{Cpu: 2000}),
			wire.AppendCall(nil, wire.Resent, &wire.Call{ID: held, Target: f, Returns: 1, Args: []byte("hold")})...))
		nodes[1].release("done")
		require.Equal(t, "done", d.result(held).text)
		require.Equal(t, "more", d.result(d.call(f, "echo more")).text)
		require.Equal(t, 1, nodes[1].started())
	})
}

func TestACallForAWorkerThatItsHostWasStoppingSurvivesACrashOfThatDaemon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := newLab(t, cores(1), cores(2))
		host, whole := nodes[1], &wirepb.Options{Cpu: 2000}
		d, neighbor := nodes[0].driver(&wirepb.Hello{RecycleMs: 300_000}), host.driver(&wirepb.Hello{})
		f := d.define(whole)
		require.Equal(t, yr.OK, d.result(d.call(f, "linger")).code)
		neighbor.call(neighbor.define(whole), "echo") // the idle worker has to make room
		host.untilHeld()
		id := d.call(f, "echo ran")
		synctest.Wait()
		host.crash()
		require.Equal(t, "ran", d.result(id).text)
	})
}

func TestWorkGoesOnWhileTheHostsDaemonRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := newLab(t, cores(1), cores(3))
		d := nodes[0].driver(&wirepb.Hello{})
		f := d.define(&wirepb.Options{Cpu: 2000})
		held := d.call(f, "hold")
		nodes[1].untilHeld()
		nodes[1].crash()
		nodes[1].release("done")
		require.Equal(t, "done", d.result(held).text)
		require.Equal(t, "more", d.result(d.call(f, "echo more")).text)
		require.Equal(t, 1, nodes[1].started())
	})
}

func TestAnInstanceElsewhereSurvivesBothDaemons(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := newLab(t, cores(1), cores(3))
		d := nodes[0].driver(&wirepb.Hello{Job: "job-1"})
		in, id := d.create("", &wirepb.Options{Cpu: 2000}, "")
		d.event(id, yr.StateRunning)
		require.Equal(t, "1", d.result(d.call(in, "count")).text)
		nodes[1].crash()
		require.Equal(t, "2", d.result(d.call(in, "count")).text)
		nodes[0].crash(d)
		d.resume(nil, wire.AppendMessage(nil, wire.Bind, 0, &wirepb.Bind{Number: in, InstanceId: id[:]}))
		require.Equal(t, "3", d.result(d.call(in, "count")).text)
	})
}

func TestCallersElsewhereDoNotNoticeARestartOfTheHome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := newLab(t, cores(1), cores(1))
		owner := nodes[0].driver(&wirepb.Hello{Job: "job-1"})
		_, id := owner.create("counter", &wirepb.Options{Cpu: 500}, "")
		owner.event(id, yr.StateRunning)
		d := nodes[1].driver(&wirepb.Hello{})
		d.numbers++
		d.send(wire.AppendMessage(nil, wire.Bind, 0, &wirepb.Bind{Number: d.numbers, InstanceId: id[:]}))
		require.Equal(t, "1", d.result(d.call(d.numbers, "count")).text)
		held := d.call(d.numbers, "hold")
		nodes[0].untilHeld()
		nodes[0].crash(owner)
		owner.resume(nil, wire.AppendMessage(nil, wire.Bind, 0, &wirepb.Bind{Number: owner.numbers, InstanceId: id[:]}))
		nodes[0].release("done")
		require.Equal(t, "done", d.result(held).text)
		require.Equal(t, "2", d.result(d.call(d.numbers, "count")).text)
	})
}

func TestAnObjectKeptElsewhereIsFoundAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := newLab(t, cores(1), cores(3))
		d := nodes[0].driver(&wirepb.Hello{})
		f := d.define(&wirepb.Options{Cpu: 2000})
		object := d.put(3<<20, 'x')
		require.Equal(t, fmt.Sprint(3<<20), d.result(d.call(f, "size", object)).text)
		nodes[1].crash()
		require.Equal(t, fmt.Sprint(3<<20), d.result(d.call(f, "size", object)).text)
	})
}

// TestAnInstanceWaitsForWhatTheLeaderSays has an instance that only the other node can host, which
// is busy. That its own node never could is no reason.
func TestAnInstanceWaitsForWhatTheLeaderSays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := newLab(t, cores(1), cores(2))
		d := nodes[0].driver(&wirepb.Hello{})
		d.call(d.define(&wirepb.Options{Cpu: 2000}), "hold")
		nodes[1].untilHeld()
		in, _ := d.create("", &wirepb.Options{Cpu: 1500, ScheduleTimeoutMs: 30_000}, "")
		heard := 0
		require.Eventually(t, func() bool {
			for _, v := range nodes[0].current().Instances() {
				require.NotContains(t, v.Reason, "ever")
				if strings.Contains(v.Reason, "CPU") {
					heard++
				}
			}
			return heard == 100
		}, 5*time.Second, 5*time.Millisecond)
		nodes[1].release("done")
		require.Equal(t, "1", d.result(d.call(in, "count")).text)
	})
}

// The reference in the result must be borrowed first, and the worker's exit arrives during that round trip.
func TestAResultWithAReferenceOutlivesItsRemoteWorker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, nodes := newLab(t, cores(1), cores(2))
		d := nodes[0].driver(&wirepb.Hello{})
		f := d.define(&wirepb.Options{Cpu: 2000})
		require.Equal(t, "warm", d.result(d.call(f, "echo warm")).text)
		l.latency.Store(int64(100 * time.Millisecond))
		id := d.call(f, "wrap inner")
		time.Sleep(150 * time.Millisecond)
		nodes[1].current().Drain(true, true, false) // stops the worker, which is idle again
		require.Equal(t, "a reference", d.result(id).text)
	})
}

// A worker on the second node has made a call that ran on the third.
func TestAStoppingNodeDoesNotEndOtherNodesJobs(t *testing.T) {
	for _, released := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			_, nodes := newLab(t, cores(0), yr.Resources{yr.CPU: yr.Amount(2000), yr.Memory: yr.Amount(18000)}, cores(3))
			d := nodes[0].driver(&wirepb.Hello{Job: "job-1"})
			onSecond := d.define(&wirepb.Options{Cpu: 1000, Memory: 9000})
			d.call(onSecond, "sleep 2s") // a node whose workers all wait would run the nested call itself
			require.Equal(t, "bottom", d.result(d.call(onSecond, "nest 1")).text)
			require.Equal(t, []int{2, 1}, []int{nodes[1].started(), nodes[2].started()})
			counter, _ := d.create("", &wirepb.Options{Cpu: 3000}, "") // fits only on the third node
			require.Equal(t, "1", d.result(d.call(counter, "count")).text)

			if released {
				end := &wirepb.JobEnd{Job: "job-1", Reason: "the node is shutting down"}
				require.NoError(t, nodes[2].current().FromNode(nodes[1].name, wire.AppendMessage(nil, wire.JobEnd, 0, end)))
			} else {
				require.NoError(t, nodes[1].current().Close(t.Context()))
			}
			time.Sleep(3 * time.Second)
			require.Equal(t, "2", d.result(d.call(counter, "count")).text)
		})
	}
}

func TestACallKeepsItsTimeoutOnANodeWhoseClockIsAhead(t *testing.T) {
	var result outcome
	synctest.Test(t, func(t *testing.T) {
		_, nodes := newLab(t, cores(1), cores(1))
		nodes[1].current().SkewClock(time.Minute)
		creator, caller := nodes[1].driver(&wirepb.Hello{}), nodes[0].driver(&wirepb.Hello{})
		_, instance := creator.create("", &wirepb.Options{Cpu: 500}, "")
		creator.event(instance, yr.StateRunning)
		caller.numbers++
		caller.send(wire.AppendMessage(nil, wire.Bind, 0, &wirepb.Bind{Number: caller.numbers, InstanceId: instance[:]}))
		require.Equal(t, yr.OK, caller.result(caller.call(caller.numbers, "sleep 2s")).code, "without a deadline")

		id := caller.id()
		tail := wire.AppendTail(nil, &wire.Tail{Deadline: uint64(time.Now().Add(30 * time.Second).UnixMicro())})
		caller.send(wire.AppendCall(nil, 0, &wire.Call{
			ID: id, Target: caller.numbers, Returns: 1, Args: []byte("sleep 2s"), Tail: tail,
		}))
		result = caller.result(id)
		time.Sleep(2 * time.Second) // virtual time, in which the worker ends its method
	})
	known.Fault(t, "clock-ends-call-early", func(t require.TestingT) { require.Equal(t, yr.OK, result.code, result.text) })
}
