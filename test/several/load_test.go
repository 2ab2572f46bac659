package several

import (
	_ "embed" // load.py
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
	"yr/test/harness/fault"
	"yr/test/harness/tally"
)

//go:embed load.py
var loadProgram string

// anywhere is a place of a load.
const anywhere = "-"

// A load is load.py, running on a node.
type load struct {
	t       *testing.T
	notes   string
	kinds   []string
	program *harness.Program
}

// startLoad starts the program on a node and returns when it works. Place is the
// node that its work has to run on, or anywhere.
func startLoad(t *testing.T, on *harness.Node, place string, kinds ...string) *load {
	t.Helper()
	l := &load{t: t, kinds: kinds, notes: filepath.Join(t.TempDir(), "operations")}
	pause := "0.1"
	if harness.Soak() {
		pause = "0.01"
	}
	l.program = on.Python(loadProgram, l.notes, pause, place, strings.Join(kinds, ","))
	l.program.Says("working")
	l.goesOn()
	return l
}

// goesOn waits until work of every kind that was asked for from now on has been acknowledged.
func (l *load) goesOn() {
	l.t.Helper()
	since := fault.Now().Seconds()
	harness.Eventually(l.t, "work of every kind", func() (bool, string) {
		operations, err := tally.Read(l.notes) // it fails on a line that is half written
		waiting := slices.Clone(l.kinds)
		for _, o := range operations {
			if o.Began >= since && o.Outcome == tally.Acknowledged {
				waiting = slices.DeleteFunc(waiting, func(kind string) bool { return kind == o.Kind })
			}
		}
		if len(waiting) == 0 {
			return true, ""
		}
		return false, fmt.Sprint("none of ", waiting, ", after ", operations[max(0, len(operations)-3):], err)
	})
}

// tally ends the program once it goes on, and counts what it did against the faults.
func (l *load) tally(faults []fault.Event) *tally.Tally {
	l.t.Helper()
	l.goesOn()
	l.program.Tell("stop")
	l.program.MustEnd()
	operations, err := tally.Read(l.notes)
	require.NoError(l.t, err)
	counted := tally.Count(operations, faults)
	l.t.Log(counted)
	if len(operations) > 0 {
		began := operations[0].Began
		for _, f := range faults {
			l.t.Logf("%6.1f to %.1f s: %s", f.Began.Seconds()-began, f.Ended.Seconds()-began, f.Name)
		}
		for _, o := range tally.Slowest(operations) {
			l.t.Logf("%6.1f to %.1f s: slowest %s, %s %s", o.Began-began, o.Ended-began, o.Kind, o.Outcome, o.Why)
		}
	}
	if failures := counted.Failures(); failures != "" {
		l.t.Log("typed errors: ", failures)
	}
	return counted
}

// mustHoldNothing waits until no node has anything of programs that have ended.
func mustHoldNothing(t *testing.T, c *harness.Computer) {
	t.Helper()
	for _, n := range c.Nodes {
		harness.Eventually(t, "nothing left on "+n.Name, func() (bool, string) {
			held, err := n.Footprint()
			if err == nil && held["objects"]+held["jobs"]+held["instances"]+held["workers"] == 0 {
				return true, ""
			}
			return false, fmt.Sprint(held, err, "\n", n.Yr("list", "objects").Out)
		})
	}
}

// TestResultsThatAreReadWhereTheyWereMadeAreFreed has two nodes hold each object for the other.
func TestResultsThatAreReadWhereTheyWereMadeAreFreed(t *testing.T) {
	t.Parallel()
	c := harness.StartComputer(t, 1, 1)
	run(c.Nodes[0], `
yr.init()
make = yr.invoke(lambda: bytes(1 << 20)).options(on("b"))
size = yr.invoke(lambda data: len(data)).options(on("b"))
for _ in range(5):
    assert yr.get(size.invoke(make.invoke())) == 1 << 20
yr.finalize()
`)
	mustHoldNothing(t, c)
}
