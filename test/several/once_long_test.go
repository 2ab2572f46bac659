//go:build long

package several

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
)

// The command ignores SIGTERM, and holds a file lock that all nodes of the test share.
const onceProject = `
[tool.yr]
name = "shop"

[tool.yr.services.clock]
command = "trap '' TERM; exec >>$LOG; flock -n 1 || echo overlap; echo $NODE_ID; sleep 900"
once = true
no-port = true
min-uptime = 1
pre-stop-timeout = 60
`

func TestLongACopyThatIsCutOffEndsBeforeTheNextOneStarts(t *testing.T) {
	t.Parallel()
	c := harness.StartComputer(t, 3, 0)
	log := filepath.Join(t.TempDir(), "log")
	starts := func(count int) (nodes []string) {
		harness.Eventually(t, "a copy starts", func() (bool, string) {
			text, _ := os.ReadFile(log)
			nodes = strings.Fields(string(text))
			return len(nodes) >= count, string(text)
		})
		require.NotContains(t, nodes, "overlap")
		return nodes
	}
	a := c.Nodes[0] // it owns the service, and so runs the first copy
	a.MustYr("deploy", harness.Folder(t, map[string]string{"pyproject.toml": onceProject}), "-e", "LOG="+log)
	starts(1)

	require.NoError(t, a.Host.Blackhole(c.Lab.Hosts...))
	nodes := starts(2)
	require.NotEqual(t, nodes[0], nodes[1])
	require.NoError(t, a.Host.Reach(c.Lab.Hosts...))
	c.Whole()
	require.Equal(t, nodes, starts(2))
}
