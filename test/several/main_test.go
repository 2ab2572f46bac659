// Package several runs the built yr binary on several hosts of a lab, and breaks
// what is between them and in them. What it promises is in docs/faults.md.
package several

import (
	"flag"
	"testing"

	"yr/test/harness/lab"
)

func TestMain(m *testing.M) {
	lab.Enter()
	_ = flag.Set("test.parallel", "4") // the tests mostly wait; the command line overrides this
	m.Run()
}
