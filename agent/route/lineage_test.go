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

// get asks for an object.
func (d *driver) get(id yr.ID) outcome {
	d.t.Helper()
	delete(d.objects, id)
	d.send(wire.AppendIDs(nil, wire.Get, 0, []yr.ID{id}))
	d.until("object "+id.String(), func() bool { _, ok := d.objects[id]; return ok })
	return d.objects[id]
}

// busy is the node that has workers, of those that the driver's node asked.
func busy(nodes []*node) *node {
	for _, n := range nodes[1:] {
		if n.router.Workers() > 0 {
			return n
		}
	}
	return nil
}

func TestObjectsThatWereLostWithANodeAreMadeAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, nodes := newLab(t, cores(1), cores(4), cores(4))
		d := nodes[0].driver(&wirepb.Hello{Evicts: true}) // it is told that the bytes are elsewhere, and does not bring them here
		f := d.define(&wirepb.Options{Cpu: 2000, RetryTimes: 1})
		first := d.call(f, "large 300000")
		require.Equal(t, wire.Away, d.result(first).v[0].Kind)
		second := d.call(f, "double", first)
		require.Equal(t, wire.Away, d.result(second).v[0].Kind)
		d.send(wire.AppendIDs(nil, wire.Release, 0, []yr.ID{first})) // only the lineage of the second knows it now
		d.settle()
		l.kill(busy(nodes))
		got := d.get(second)
		require.Equal(t, yr.OK, got.code, got.text)
		require.Equal(t, uint64(600000), got.v[0].Place.Length)

		d.send(wire.AppendIDs(nil, wire.Release, 0, []yr.ID{second}))
		require.Eventually(t, func() bool { return nodes[0].router.Counters()["objects"] == 0 }, 5*time.Second, time.Millisecond)
	})
}

func TestACallThatWaitsForALostObjectRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, nodes := newLab(t, cores(1), cores(4), cores(4))
		d := nodes[0].driver(&wirepb.Hello{Evicts: true})
		f := d.define(&wirepb.Options{Cpu: 2000, RetryTimes: 1})
		first := d.call(f, "large 300000")
		d.result(first)
		l.kill(busy(nodes))
		require.Equal(t, "300000", d.result(d.call(f, "size", first)).text)
	})
}

func TestWhatMayNotRunTwiceIsLostAndNamesTheNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, nodes := newLab(t, cores(1), cores(4), cores(4))
		d := nodes[0].driver(&wirepb.Hello{Evicts: true})
		f := d.define(&wirepb.Options{Cpu: 2000})
		id := d.call(f, "large 300000")
		d.result(id)
		dead := busy(nodes)
		l.kill(dead)
		got := d.get(id)
		require.Equal(t, yr.Communication, got.code)
		require.Contains(t, got.text, "node "+string(dead.name)+" was lost")
		require.Contains(t, got.text, "retry_times")
	})
}

func TestARemoteCallKeepsItsRetriesUntilItsArgumentsNodeIsDeclaredDead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, nodes := newLab(t, cores(1), yr.Resources{yr.CPU: yr.Amount(1000), yr.Memory: yr.Amount(9000)}, cores(4), cores(4))
		d := nodes[0].driver(&wirepb.Hello{Evicts: true})
		argument := d.call(d.define(&wirepb.Options{Cpu: 4000, RetryTimes: 1}), "large 300000")
		d.result(argument)
		dead := busy(nodes)
		l.silence(dead)
		call := d.call(d.define(&wirepb.Options{Cpu: 1000, Memory: 9000, RetryTimes: 1}), "size", argument)
		time.Sleep(5 * time.Second)
		l.kill(dead)
		require.Equal(t, "300000", d.result(call).text)
	})
}
