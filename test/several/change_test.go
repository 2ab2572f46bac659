package several

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/gateway/httpapi"
	"yr/pkg/yr"
	"yr/test/harness"
)

// TestMastersChange grows the masters from one to three, loses one, replaces it, and loses another one.
func TestMastersChange(t *testing.T) {
	t.Parallel()
	c := harness.NewComputer(t, 4)
	a, b, third, d := c.Nodes[0], c.Nodes[1], c.Nodes[2], c.Nodes[3]
	c.StartMasters(1)
	require.Contains(t, a.MustYr("masters", "add"), "yr start --master --join "+a.Bus())
	b.Join("--master")
	third.Join("--master")
	c.WholeFor(a, b, third)
	mastersAre(t, b, "a", "b", "c")
	run(a, warmUp)
	require.Equal(t, "a", c.Leader().Name, "nobody took over without need")

	a.PowerOff()
	c.WholeFor(b, third)
	run(b, others)
	b.MustYr("masters", "replace", "a")
	d.JoinVia(b, "--master")
	c.WholeFor(b, third, d)
	mastersAre(t, b, "b", "c", "d")

	b.PowerOff()
	c.WholeFor(third, d)
	run(d, `
yr.init()
where = where.options(on("c"))
assert yr.get(where.invoke()) == "c"
`)
	c.Again(b)
	c.WholeFor(b, third, d)
	mastersAre(t, third, "b", "c", "d")
}

// others is warmUp without node a.
var others = strings.ReplaceAll(warmUp, `"abc"`, `"bc"`)

// mastersAre waits until these are the masters, all of them ready.
func mastersAre(t *testing.T, at *harness.Node, want ...string) {
	t.Helper()
	harness.Eventually(t, fmt.Sprintf("masters %v", want), func() (bool, string) {
		listed := at.Yr("masters", "list", "-o", "json")
		var views []httpapi.MasterView
		if err := json.Unmarshal([]byte(listed.Out), &views); err != nil {
			return false, listed.String()
		}
		var ready []string
		for _, v := range views {
			if v.State == yr.NodeReady {
				ready = append(ready, string(v.Node))
			}
		}
		slices.Sort(ready)
		return slices.Equal(ready, want), listed.Out
	})
}
