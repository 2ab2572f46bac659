//go:build long

package several

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/cluster"
	"yr/pkg/datadir"
	"yr/pkg/yr"
	"yr/sdk/go/datasystem"
	"yr/test/harness"
)

// ageRegistry does to a stopped master's registry what a leader does within days, and returns the tags in use.
func ageRegistry(t *testing.T, master *harness.Node) (tagsInUse int) {
	registry := cluster.New(cluster.Options{Dir: filepath.Join(master.Session.DataDir, datadir.RegistryDir), Node: "test"})
	require.NoError(t, registry.Open(t.Context()))
	records, err := registry.Nodes().List(t.Context())
	require.NoError(t, err)
	for _, r := range records {
		if !r.Master {
			require.NoError(t, registry.Nodes().Forget(t.Context(), r.ID, r.Incarnation))
		}
	}
	for _, later := range []time.Duration{0, cluster.ReleaseAfter} {
		tagsInUse, err = registry.Nodes().Sweep(t.Context(), time.Now().Add(later), func(yr.Node) bool { return true })
		require.NoError(t, err)
	}
	require.NoError(t, registry.Close(t.Context()))
	return tagsInUse
}

func TestLongTheLastReleaseWorksWithASweptRegistry(t *testing.T) {
	t.Parallel()
	released := os.Getenv("YR_TEST_RELEASED")
	if released == "" {
		t.Skip("the steps upgrade and faults build the last release and run it")
	}
	c := harness.NewComputer(t, 3)
	c.SetEdition("")
	master, withDisk, plain := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	current := master.Binary
	master.Binary, withDisk.Binary, plain.Binary = released, released, released
	start := func() {
		master.StartMaster()
		withDisk.Join()
		plain.Join()
		c.Whole()
	}
	start()
	durable := datasystem.StreamOptions{Durable: true}
	openStream(t, withDisk, "orders", durable).send(t, 0, 10)
	openStream(t, plain, "clicks", datasystem.StreamOptions{})

	for _, leader := range []string{released, current} {
		for _, n := range []*harness.Node{withDisk, plain} {
			n.PowerOff()
			c.GiveUp(n)
		}
		master.Stop()
		require.Equal(t, 2, ageRegistry(t, master), "the durable stream keeps its node's tag")
		master.Binary = leader
		start()
		clicks := openStream(t, plain, "clicks", datasystem.StreamOptions{})
		openStream(t, master, "clicks", datasystem.StreamOptions{}).send(t, 0, 10)
		clicks.receive(t, 0, 10)
	}
	openStream(t, withDisk, "orders", durable).receive(t, 0, 10)
}
