package route_test

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// goOn has a node that was given up, see kill, go on as if nothing had been. It hears that
// it has another life.
func (l *lab) goOn(n *node) {
	l.mu.Lock()
	next := 2 + l.life[n.name]
	l.mu.Unlock()
	n.current().Reborn(next)
	l.mu.Lock()
	delete(l.dead, n.name)
	l.mu.Unlock()
	l.rejoin(n)
}

// lookup asks for a named instance; the answer is in found.
func (d *driver) lookup(name string) (corr uint64) {
	d.corr++
	d.send(wire.AppendMessage(nil, wire.Lookup, d.corr, &wirepb.Lookup{Name: name}))
	return d.corr
}

func (d *driver) named(name string) string {
	corr := d.lookup(name)
	d.until("FOUND", func() bool { return d.found[corr] != nil })
	return string(d.found[corr].GetInstanceId())
}

func TestANameAfterItsNodeWasGivenUp(t *testing.T) {
	for _, test := range []struct {
		name  string
		taken bool
		ended bool
	}{
		{name: "nobody has had it"},
		{name: "another instance has it", taken: true},
		{name: "another instance had it and has ended", taken: true, ended: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, nodes := newLab(t, cores(1), cores(1), cores(1))
				was, other, third := nodes[0].driver(&wirepb.Hello{}), nodes[1].driver(&wirepb.Hello{}), nodes[2].driver(&wirepb.Hello{})
				in, old := was.create("counter", &wirepb.Options{Cpu: 500}, "")
				was.event(old, yr.StateRunning)
				require.Equal(t, old.String(), other.named("counter"))
				l.kill(nodes[0])
				want := old.String()
				if test.taken {
					_, id := other.create("counter", &wirepb.Options{Cpu: 500}, "")
					other.event(id, yr.StateRunning)
					if want = id.String(); test.ended {
						require.Zero(t, other.request(func(corr uint64) []byte {
							return wire.AppendMessage(nil, wire.Kill, corr, &wirepb.Kill{InstanceId: id[:], Wait: true})
						}).GetCode())
						want = ""
					}
				}
				early := was.lookup("counter") // it goes on, and does not know yet that it was given up
				l.goOn(nodes[0])
				if test.taken {
					was.event(old, yr.StateExited)
					gone := was.result(was.call(in, "count"))
					require.Equal(t, yr.InstanceExited, gone.code)
					require.Contains(t, gone.text, "others used its name")
					was.until("FOUND", func() bool { return was.found[early] != nil })
					require.NotEqual(t, old.String(), string(was.found[early].GetInstanceId()))
				} else {
					require.Equal(t, "1", was.result(was.call(in, "count")).text)
				}
				for _, d := range []*driver{was, other, third} {
					require.Equal(t, want, d.named("counter"), "on node %s", d.n.name)
				}
			})
		})
	}
}

func TestANameAfterItsNodesDaemonCameBackLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, nodes := newLab(t, cores(1), cores(1))
		was, other := nodes[0].driver(&wirepb.Hello{Job: "job-1"}), nodes[1].driver(&wirepb.Hello{})
		_, kept := was.create("kept", &wirepb.Options{Cpu: 400}, "")
		_, old := was.create("taken", &wirepb.Options{Cpu: 400}, "")
		was.event(kept, yr.StateRunning)
		was.event(old, yr.StateRunning)
		l.kill(nodes[0])
		_, id := other.create("taken", &wirepb.Options{Cpu: 400}, "")
		other.event(id, yr.StateRunning)
		l.mu.Lock()
		delete(l.dead, nodes[0].name)
		l.mu.Unlock()
		nodes[0].crash(was)
		var both []byte
		for i, in := range []yr.ID{kept, old} {
			both = wire.AppendMessage(both, wire.Bind, 0, &wirepb.Bind{Number: uint32(1 + i), InstanceId: in[:]})
		}
		was.resume(nil, both)
		was.event(old, yr.StateExited)
		for _, d := range []*driver{was, other} {
			require.Equal(t, id.String(), d.named("taken"), "on node %s", d.n.name)
			require.Equal(t, kept.String(), d.named("kept"), "on node %s", d.n.name)
		}
	})
}
