package route_test

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// named is the frame that gives a function of a language a number: one that workers find themselves.
func named(number uint32, language, name string, o *wirepb.Options) []byte {
	return wire.AppendMessage(nil, wire.Define, 0, &wirepb.Function{
		Number: number, Language: language, Symbol: &wirepb.Symbol{Module: "m", Name: name}, Options: o,
	})
}

func TestAWorkerHasTheLanguageOfItsFunction(t *testing.T) {
	for _, row := range []struct {
		name                        string
		language, want, interpreter string
	}{
		{"the caller's, unless it is said", "", "test", "/opt/test"},
		{"the caller's, when it is said", "test", "test", "/opt/test"},
		{"another one, which the caller's interpreter does not run", "python", "python", ""},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, nodes := newLab(t, cores(1), cores(2))
				d := nodes[0].driver(&wirepb.Hello{Interpreter: "/opt/test"})
				d.send(named(1, row.language, "f", &wirepb.Options{Cpu: 1000}))
				d.send(named(2, row.language, "f", &wirepb.Options{Cpu: 2000}))
				for k, number := range []uint32{1, 2} { // here, and where there is more room
					require.Equal(t, "hello", d.result(d.call(number, "echo hello")).text)
					spec := nodes[k].lastStarted()
					require.Equal(t, row.want, spec.Language)
					require.Equal(t, row.interpreter, spec.Interpreter)
				}
			})
		})
	}
}

func TestFunctionsOfTwoLanguagesShareNoWorkers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, cores(4))
		d := n.driver(&wirepb.Hello{})
		workers := map[string]bool{}
		for k, function := range [][2]string{{"python", "f"}, {"python", "g"}, {"go", "f"}} {
			number := uint32(k) + 1
			d.send(named(number, function[0], function[1], half))
			workers[d.result(d.call(number, "who")).text] = true
		}
		require.Len(t, workers, 2)
	})
}

func TestWorkersOfAnotherLanguageAreFoundAgainAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, cores(4))
		d := n.driver(&wirepb.Hello{})
		d.send(named(1, "python", "f", half))
		worker := d.result(d.call(1, "who")).text
		n.crash(d)
		d.resume(nil, named(1, "python", "f", half))
		require.Equal(t, worker, d.result(d.call(1, "who")).text)
		require.Equal(t, 1, n.started())
	})
}

func TestALanguageThatTheNodeDoesNotHaveIsRefusedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, cores(1))
		d := n.driver(&wirepb.Hello{})
		d.send(named(1, "cpp", "f", half))
		r := d.result(d.call(1, "echo"))
		require.Equal(t, yr.UserCodeLoad, r.code)
		require.Contains(t, r.text, `language "cpp": this node has no workers for it`)

		id := d.prefix.ID(1 << 20)
		d.send(wire.AppendMessage(nil, wire.Create, 0, &wirepb.Create{
			Number: 2, InstanceId: id[:], Language: "cpp", Symbol: &wirepb.Symbol{Name: "C"}, Options: half,
		}))
		require.Equal(t, yr.UserCodeLoad, d.result(d.call(2, "echo")).code)
		require.Zero(t, n.started())
	})
}
