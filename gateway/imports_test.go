package gateway

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A front door does what programs do, and does it as they do: with sdk/go/yr. So nothing behind
// gateway leads to the agent, the store, the scheduler or the masters.
func TestFrontDoorsKnowNothingOfTheAgent(t *testing.T) {
	out, err := exec.Command("go", "list", "-deps", "./...").CombinedOutput()
	require.NoError(t, err, string(out))
	for path := range strings.Lines(string(out)) {
		path = strings.TrimSpace(path)
		ours := strings.HasPrefix(path, "yr/")
		allowed := strings.HasPrefix(path, "yr/pkg/") || strings.HasPrefix(path, "yr/sdk/go/")
		if ours && !allowed {
			t.Errorf("gateway depends on %s; a front door uses the agent by yr/sdk/go/yr only", path)
		}
	}
	require.Contains(t, string(out), "yr/sdk/go/yr\n")
}
