package route_test

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

func TestFunctionsWithDifferentRuntimesShareNoWorker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, cores(1))
		d := n.driver(&wirepb.Hello{})
		for _, runtime := range []string{"python3.9", "python3.12"} {
			d.result(d.call(d.define(&wirepb.Options{Runtime: runtime}), "who"))
			require.Equal(t, runtime, n.lastStarted().Runtime)
		}
	})
}

func TestCallsToAnInstanceThatWasEvictedWhenIdleSaySo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := newLab(t, cores(1), cores(1))
		d := nodes[0].driver(&wirepb.Hello{})
		in, id := d.create("", &wirepb.Options{IdleTimeoutS: 1}, "")
		d.event(id, yr.StateRunning)
		time.Sleep(2 * time.Second)
		require.Empty(t, nodes[0].current().Summary().Failed)
		require.Equal(t, yr.InstanceEvicted, d.result(d.call(in, "count")).code)
		for _, n := range nodes {
			late := n.driver(&wirepb.Hello{})
			late.send(wire.AppendMessage(nil, wire.Bind, 0, &wirepb.Bind{Number: 1, InstanceId: id[:]}))
			require.Equal(t, yr.InstanceEvicted, late.result(late.call(1, "count")).code, "a handle that is bound later, on %s", n.name)
		}
	})
}

func TestALongLivedDriverKeepsNoUnusedPoolsOrCode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, cores(1))
		d := n.driver(&wirepb.Hello{})
		first := d.define(half)
		d.result(d.call(first, "who"))
		for i := range 20 {
			name := strconv.Itoa(i)
			d.send(wire.AppendMessage(nil, wire.Define, 0, &wirepb.Function{
				Number: 2, CodeId: []byte(name), Code: []byte("f"), Options: &wirepb.Options{EnvVars: map[string]string{"SEED": name}},
			}))
			d.result(d.call(2, "who"))
		}
		time.Sleep(5 * time.Second)
		require.Zero(t, n.current().Counters()["pools"])
		require.EqualValues(t, 2, n.current().Counters()["definitions"])
		require.Equal(t, d.result(d.call(d.define(half), "who")).text, d.result(d.call(first, "who")).text, "old and new functions share a pool again")
	})
}

func TestADetachedInstanceOnAnotherNodeCallsFunctionsAfterItsJobHasEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := newLab(t, cores(1), cores(4))
		d := nodes[0].driver(&wirepb.Hello{})
		_, id := d.create("kept", &wirepb.Options{Cpu: 2000, Detached: true}, "")
		d.event(id, yr.StateRunning)
		d.request(func(corr uint64) []byte { return wire.AppendEmpty(nil, wire.Goodbye, corr) })
		next := nodes[0].driver(&wirepb.Hello{})
		next.send(wire.AppendMessage(nil, wire.Bind, 0, &wirepb.Bind{Number: 1, InstanceId: id[:]}))
		require.Equal(t, "bottom", next.result(next.call(1, "nest 1")).text)
		time.Sleep(5 * time.Second)
	})
}
