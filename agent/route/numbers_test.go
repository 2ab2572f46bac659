package route_test

import (
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/agent/route"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

func (d *driver) terminate(id yr.ID) {
	d.request(func(corr uint64) []byte {
		return wire.AppendMessage(nil, wire.Kill, corr, &wirepb.Kill{InstanceId: id[:], Wait: true})
	})
}

func liveHeap() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // empties the pools
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc) //nolint:gosec // far below 2^63
}

// The driver never reuses a number, like the released SDKs.
func TestASessionKeepsOnlyTheErrorsOfEndedInstances(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, cores(1))
		d := n.driver(&wirepb.Hello{})
		d.numbers = route.MaxTargets
		evicted, id := d.create("", &wirepb.Options{IdleTimeoutS: 1}, "")
		d.event(id, yr.StateEvicted)
		live, id := d.create("", &wirepb.Options{Cpu: 1000}, "") // the later ones find no room, and so need no worker
		d.event(id, yr.StateRunning)

		const count, argumentBytes = 2000, 20_000
		before := liveHeap()
		for range count {
			_, id = d.create("", &wirepb.Options{Cpu: 1000, RecoverRetryTimes: 1}, strings.Repeat("x", argumentBytes))
			d.terminate(id)
		}
		time.Sleep(time.Second)
		require.Less(t, liveHeap()-before, int64(count*argumentBytes/8))
		var targets []uint64
		for _, counters := range n.current().SessionCounters() {
			targets = append(targets, counters.Targets)
		}
		require.ElementsMatch(t, []uint64{1, 0}, targets, "of the driver and of the worker")

		newest, oldest := d.result(d.call(d.numbers, "count")), d.result(d.call(live+1, "count"))
		require.Equal(t, []yr.Code{yr.InstanceExited, yr.InstanceExited}, []yr.Code{newest.code, oldest.code})
		require.Contains(t, newest.text, id.String()+" has ended")
		require.Contains(t, oldest.text, "no longer known")
		require.Equal(t, yr.InstanceEvicted, d.result(d.call(evicted, "count")).code)
		require.Equal(t, "1", d.result(d.call(live, "count")).text)
	})
}
