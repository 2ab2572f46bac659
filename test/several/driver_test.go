package several

import (
	_ "embed" // several.py
	"testing"

	"yr/test/harness"
	"yr/test/harness/lab"
)

//go:embed several.py
var shared string

// driver starts a driver on a node.
func driver(n *harness.Node, source string, args ...string) *harness.Program {
	return n.Python(shared+source, args...)
}

// run runs a driver on a node to its end and returns what it printed.
func run(n *harness.Node, source string, args ...string) string {
	return n.Run(shared+source, args...)
}

// traffic reads the counters of all cables, in the order of the nodes.
func traffic(t *testing.T, c *harness.Computer) (all []lab.Traffic) {
	t.Helper()
	for _, n := range c.Nodes {
		counters, err := n.Host.Traffic()
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, counters)
	}
	return all
}
