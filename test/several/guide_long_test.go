//go:build long

package several

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
)

func TestLongTheGuideSetsUpThreeMachines(t *testing.T) {
	m := newManual(t)
	page, err := os.ReadFile(filepath.Join(harness.Root(), "docs", "set-up-three-machines.md"))
	require.NoError(t, err)
	m.page = string(page)
	require.Len(t, consoleBlock.FindAllString(m.page, -1), 5, "each block is run below")
	for _, n := range m.Nodes {
		require.NoError(t, os.WriteFile(filepath.Join(n.Prefix, "token"), []byte(tlsToken), 0o600))
	}

	m.follow("Start the cluster", 0)
	m.voters(m.m1, "m1", "m2", "m3")
	require.Contains(t, m.follow("Stop a machine", 0), "still working")
	m.follow("Stop a machine", 1)
	m.follow("Add capacity", 0)
	m.follow("Take a backup", 0)
}
