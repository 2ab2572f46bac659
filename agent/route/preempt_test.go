package route_test

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

func TestImportantWorkTakesTheRoomOfWhatAllowsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, cores(2))
		d := n.driver(&wirepb.Hello{})
		gives := d.call(d.define(&wirepb.Options{Cpu: 1000, Preemptible: true}), "hold")
		n.untilHeld()
		_, stays := d.create("", &wirepb.Options{Cpu: 1000}, "")
		d.event(stays, yr.StateRunning)
		require.Equal(t, "now", d.result(d.call(d.define(&wirepb.Options{Cpu: 1000, Priority: 5}), "echo now")).text)
		n.untilHeld() // it runs again, without an attempt of its own
		n.release("later")
		require.Equal(t, "later", d.result(gives).text)
		require.NotEqual(t, yr.StateFatal, yr.InstanceState(d.events[stays.String()].GetState())) //nolint:gosec // small
	})
}

func TestAnInstanceThatWasEvictedSaysSo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, cores(1))
		d := n.driver(&wirepb.Hello{})
		in, id := d.create("", &wirepb.Options{Cpu: 1000, Priority: 1, Preemptible: true}, "")
		d.event(id, yr.StateRunning)
		waits, equal := d.create("", &wirepb.Options{Cpu: 1000, Priority: 1}, "")
		d.settle()
		require.Nil(t, d.events[equal.String()], "what is as important ends nothing")
		_, more := d.create("", &wirepb.Options{Cpu: 1000, Priority: 2}, "")
		d.event(more, yr.StateRunning)
		require.Equal(t, yr.InstanceEvicted, d.result(d.call(in, "count")).code)
		_ = waits
	})
}

func TestAPriorityThatTheClusterDoesNotHaveIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newNode(t, cores(1)).driver(&wirepb.Hello{})
		o := d.result(d.call(d.define(&wirepb.Options{Priority: 11}), "echo x"))
		require.Equal(t, yr.ParamInvalid, o.code)
		require.Contains(t, o.text, "priority 11 is over the cluster's highest, 10")
	})
}

func TestInstancesOfOneGroupEndTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := newLab(t, cores(1), cores(1), cores(1))
		d := nodes[0].driver(&wirepb.Hello{})
		var ids []yr.ID
		var first uint32
		for i := range 3 {
			in, id := d.create("", &wirepb.Options{Cpu: 600, Group: "team"}, "")
			d.event(id, yr.StateRunning)
			if i == 0 {
				first = in
			}
			ids = append(ids, id)
		}
		_, alone := d.create("", &wirepb.Options{Cpu: 300}, "")
		d.event(alone, yr.StateRunning)
		d.call(first, "die")
		d.event(ids[0], yr.StateFatal)
		for _, id := range ids[1:] {
			require.Contains(t, d.event(id, yr.StateExited).GetStatus().GetMessage(), "of its group has ended")
		}
		require.Equal(t, yr.StateRunning, yr.InstanceState(d.events[string(alone[:])].GetState())) //nolint:gosec // small
	})
}
