package route_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// generate calls something that gives items.
func (d *driver) generate(target uint32, command string) yr.ID {
	d.seq += 1 << 20
	id := d.prefix.ID(d.seq)
	d.seq += 1 << 20
	d.send(d.generatorFrame(id, target, command, 0))
	return id
}

func (d *driver) generatorFrame(id yr.ID, target uint32, command string, flags uint8) []byte {
	return wire.AppendCall(nil, flags|wire.Items, &wire.Call{ID: id, Target: target, Returns: 1, Args: []byte(command)})
}

// untilItems waits for n items of a call and returns them.
func (d *driver) untilItems(id yr.ID, n int) []outcome {
	d.t.Helper()
	d.until(fmt.Sprint(n, " items"), func() bool { return len(d.items[id]) >= n })
	require.Len(d.t, d.items[id], n)
	return d.items[id]
}

// heldWorker is the worker that runs a held task.
func (n *node) heldWorker() *worker {
	n.untilHeld()
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, w := range n.workers {
		if w.held.Load() {
			return w
		}
	}
	return nil
}

func TestItemsComeWhileTheCallRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, cores(2))
		d := n.driver(&wirepb.Hello{})
		f := d.define(half)
		id := d.generate(f, "items 3?")
		require.Equal(t, "2", d.untilItems(id, 3)[2].text)
		require.NotContains(t, d.results, id)
		dependent := d.call(f, "first", id.Return(2))
		require.Equal(t, "1", d.result(dependent).text, "an item is an object like any other")
		n.release("3")
		require.Equal(t, "3", d.result(id).text)
	})
}

func TestTheErrorOfACallIsItsNextItem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newNode(t, cores(2)).driver(&wirepb.Hello{})
		f := d.define(&wirepb.Options{Cpu: 500, RetryTimes: 5})
		for command, code := range map[string]yr.Code{"items 2!": yr.UserException, "items 2+": yr.WorkerLost} {
			id := d.generate(f, command)
			require.Equal(t, code, d.result(id).code, "it gave something: it is not run again")
			require.Equal(t, code, d.untilItems(id, 3)[2].code)
			require.Equal(t, yr.DependencyFailed, d.result(d.call(f, "first", id.Return(3))).code)
		}
	})
}

func TestWhatACallerTakesIsToldToItsProducer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, cores(2))
		d := n.driver(&wirepb.Hello{})
		id := d.generate(d.define(half), "items 3?")
		d.untilItems(id, 3)
		w := n.heldWorker()
		d.send(wire.AppendTaken(nil, id, 2))
		require.Eventually(t, func() bool { return w.taken.Load() == 2 }, 5*time.Second, time.Millisecond)
		d.send(wire.AppendIDs(nil, wire.Release, 0, []yr.ID{id}))
		require.Equal(t, "stopped", d.result(id).text, "who drops the call wants no more items")
	})
}

func TestTheEndOfACallerStopsItsProducer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, cores(2))
		d := n.driver(&wirepb.Hello{})
		number, id := d.create("stays", &wirepb.Options{Cpu: 500, Detached: true}, "x")
		d.event(id, yr.StateRunning)
		call := d.generate(number, "items 3?")
		d.untilItems(call, 3)
		w := n.heldWorker()
		require.NoError(t, d.nc.Close())
		require.Eventually(t, func() bool { return w.taken.Load() == wire.TakesNone }, 5*time.Second, time.Millisecond)
		require.Eventually(t, func() bool { return n.router.Counters()["calls"] == 0 }, 5*time.Second, time.Millisecond)
	})
}

func TestItemsGoOnAfterACrashOfTheDaemon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, cores(2))
		d := n.driver(&wirepb.Hello{})
		f := d.define(half)
		id := d.generate(f, "items 5?")
		d.untilItems(id, 5)
		n.untilHeld()
		n.crash(d)
		// Two of them had not arrived when the daemon died.
		d.items[id] = d.items[id][:3]
		again := defineFrame(f, half)
		again = append(again, wire.AppendTaken(nil, id, 3)...)
		d.resume(nil, append(again, d.generatorFrame(id, f, "items 5?", wire.Resent)...))
		require.Equal(t, "4", d.untilItems(id, 5)[4].text)
		n.release("done")
		require.Equal(t, "done", d.result(id).text)
		require.Len(t, d.items[id], 5)
	})
}

func TestAProducerLearnsWhatWasTakenDuringACrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, cores(2))
		d := n.driver(&wirepb.Hello{})
		f := d.define(half)
		id := d.generate(f, "items 5?")
		d.untilItems(id, 5)
		w := n.heldWorker()
		n.crash(d)
		time.Sleep(100 * time.Millisecond) // the worker is back first
		again := wire.AppendTaken(defineFrame(f, half), id, 5)
		d.resume(nil, append(again, d.generatorFrame(id, f, "items 5?", wire.Resent)...))
		require.Eventually(t, func() bool { return w.taken.Load() == 5 }, 5*time.Second, time.Millisecond)
		n.release("done")
		require.Equal(t, "done", d.result(id).text)
	})
}

func TestItemsAreNotRepeatedWhenWorkerAndDaemonDie(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, cores(2))
		d := n.driver(&wirepb.Hello{})
		f := d.define(half)
		id := d.generate(f, "items 2?")
		d.untilItems(id, 2)
		w := n.heldWorker()
		w.dead.Store(true)
		n.mu.Lock()
		delete(n.workers, w.id)
		n.mu.Unlock()
		n.crash(d)
		again := defineFrame(f, half)
		again = append(again, wire.AppendTaken(nil, id, 2)...)
		d.resume(nil, append(again, d.generatorFrame(id, f, "items 2?", wire.Resent)...))
		require.Contains(t, d.result(id).text, "after it had given 2 items")
		require.Equal(t, yr.WorkerLost, d.untilItems(id, 3)[2].code)
	})
}

func TestItemsCrossNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := newLab(t, cores(1), cores(4))
		a, b := nodes[0], nodes[1]
		d := a.driver(&wirepb.Hello{})
		f := d.define(&wirepb.Options{Cpu: 2000}) // only b has room: a gets a worker there
		id := d.generate(f, "items 4?")
		require.Equal(t, "3", d.untilItems(id, 4)[3].text)
		w := b.heldWorker()
		d.send(wire.AppendTaken(nil, id, 4))
		require.Eventually(t, func() bool { return w.taken.Load() == 4 }, 5*time.Second, time.Millisecond)
		b.release("4")
		require.Equal(t, "4", d.result(id).text)

		// An instance that lives on a, called from b.
		_, in := d.create("there", &wirepb.Options{Cpu: 100, Memory: 100}, "x")
		d.event(in, yr.StateRunning)
		e := b.driver(&wirepb.Hello{})
		e.numbers++
		e.send(wire.AppendMessage(nil, wire.Bind, 0, &wirepb.Bind{Number: 1, InstanceId: in[:]}))
		id = e.generate(1, "items 4?")
		require.Equal(t, "3", e.untilItems(id, 4)[3].text)
		w = a.heldWorker()
		e.send(wire.AppendIDs(nil, wire.Release, 0, []yr.ID{id}))
		require.Eventually(t, func() bool { return w.taken.Load() == wire.TakesNone }, 5*time.Second, time.Millisecond)
		e.result(id)
	})
}

func TestItemsGoOnAfterACrashOfTheHirersDaemon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := newLab(t, cores(1), cores(4))
		a, b := nodes[0], nodes[1]
		d := a.driver(&wirepb.Hello{})
		options := &wirepb.Options{Cpu: 2000}
		f := d.define(options)
		id := d.generate(f, "items 5?")
		d.untilItems(id, 5)
		a.crash(d)
		d.items[id] = d.items[id][:2]
		again := defineFrame(f, options)
		again = append(again, wire.AppendTaken(nil, id, 2)...)
		d.resume(nil, append(again, d.generatorFrame(id, f, "items 5?", wire.Resent)...))
		require.Equal(t, "4", d.untilItems(id, 5)[4].text)
		b.release("done")
		require.Equal(t, "done", d.result(id).text)
	})
}
