package route_test

import (
	"fmt"
	"testing"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// BenchmarkCalls has one driver call a function that does nothing, hand its result to a
// second call, and drop both. Driver and worker are of this test: what they allocate
// counts as well, and stays the same.
func BenchmarkCalls(b *testing.B) {
	for _, c := range []struct {
		name    string
		nodes   []yr.Resources
		options *wirepb.Options
	}{
		{"here", []yr.Resources{cores(1)}, &wirepb.Options{Cpu: 1000}},
		{"elsewhere", []yr.Resources{cores(1), cores(4)}, &wirepb.Options{Cpu: 2000, RetryTimes: 1}},
	} {
		b.Run(c.name, func(b *testing.B) {
			_, nodes := newLab(b, c.nodes...)
			d := nodes[0].driver(&wirepb.Hello{Evicts: true})
			f := d.define(c.options)
			d.result(d.call(f, "echo 1"))
			b.ReportAllocs()
			for b.Loop() {
				first := d.call(f, "echo 1")
				second := d.call(f, "first", first)
				d.result(second)
				d.send(wire.AppendIDs(nil, wire.Release, 0, []yr.ID{first, second}))
			}
		})
	}
}

// BenchmarkPuts has a driver make small objects and drop them, 64 at a time.
func BenchmarkPuts(b *testing.B) {
	d := newNode(b, cores(1)).driver(&wirepb.Hello{})
	v := wire.Value{Data: make([]byte, 100)}
	var frames []byte
	ids := make([]yr.ID, 64)
	b.ReportAllocs()
	for b.Loop() {
		frames = frames[:0]
		for i := range ids {
			ids[i] = d.id()
			frames = wire.AppendObject(frames, wire.PutType, 0, ids[i], &v)
		}
		d.send(wire.AppendIDs(frames, wire.Release, 0, ids))
		d.settle()
	}
}

// BenchmarkEndInstance creates and ends an instance while other calls wait. Their number must not matter.
func BenchmarkEndInstance(b *testing.B) {
	for _, waiting := range []int{0, 30_000} {
		b.Run(fmt.Sprint("waiting=", waiting), func(b *testing.B) {
			d := newNode(b, cores(1)).driver(&wirepb.Hello{})
			busy, _ := d.create("", &wirepb.Options{}, "")
			for range waiting {
				d.call(busy, "hold")
			}
			d.settle()
			for b.Loop() {
				_, id := d.create("", &wirepb.Options{}, "")
				d.event(id, yr.StateRunning)
				d.send(wire.AppendMessage(nil, wire.Kill, 0, &wirepb.Kill{InstanceId: id[:]}))
				d.event(id, yr.StateExited)
			}
		})
	}
}
