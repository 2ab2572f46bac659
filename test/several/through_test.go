//go:build long

package several

import (
	"bytes"
	"crypto/rand"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/sdk/go/datasystem"
	"yr/test/harness"
)

// TestLongALargeValueOutlivesAllPowerAndOneDisk has it written on a node that never comes back.
func TestLongALargeValueOutlivesAllPowerAndOneDisk(t *testing.T) {
	t.Parallel()
	value := make([]byte, 20_000_000)
	if harness.Soak() {
		value = make([]byte, 1_000_000_000)
	}
	_, _ = rand.Read(value)
	c := harness.StartComputer(t, 3, 1)
	writer, leader := keysOf(t, c.Nodes[3]), c.Leader()
	for _, v := range [][]byte{[]byte("old"), value} {
		require.NoError(t, writer.Set(t.Context(), "weights", v, datasystem.Mode(yr.WriteThrough)))
	}
	for _, n := range c.Nodes {
		n.PowerOff()
	}
	require.NoError(t, os.RemoveAll(filepath.Join(leader.Prefix, "data", "records")))
	left := c.Others(leader, c.Nodes[3])
	c.Again(left...)
	c.GiveUp(leader, c.Nodes[3])
	got, err := keysOf(t, left[0]).Get(t.Context(), "weights")
	require.NoError(t, err)
	require.True(t, bytes.Equal(value, got))
}
