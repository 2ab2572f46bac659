package several

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/certs"
	"yr/sdk/go/datasystem"
	"yr/test/harness"
)

// restartsLoseNoKey stops and starts each node in turn, with nothing but `yr stop`.
func restartsLoseNoKey(t *testing.T, c *harness.Computer) {
	const small, large = 50, 6
	for at, n := range c.Nodes {
		client := keysOf(t, n)
		for i := at; i < small; i += len(c.Nodes) {
			require.NoError(t, client.Set(t.Context(), fmt.Sprint("small-", i), fmt.Appendf(nil, "value %d", i)))
		}
		for i := at; i < large; i += len(c.Nodes) {
			require.NoError(t, client.Set(t.Context(), fmt.Sprint("large-", i), largeValue(i)))
		}
		require.NoError(t, client.Close())
	}
	for _, n := range c.Nodes {
		require.Empty(t, n.Yr("stop").Err)
		c.Again(n)
	}
	c.Whole()
	holds(t, []*datasystem.Client{keysOf(t, c.Nodes[0])}, small, large)
}

// readiness waits until a node's readiness probe answers with a status.
func readiness(t *testing.T, n *harness.Node, status int) {
	t.Helper()
	client := &http.Client{Transport: &http.Transport{
		TLSClientConfig:   certs.PinOf(n.Token).Client(),
		DisableKeepAlives: true,
		DialContext:       func(ctx context.Context, _, address string) (net.Conn, error) { return n.Host.Dial(ctx, address) },
	}}
	harness.Eventually(t, fmt.Sprint("the status ", status), func() (bool, string) {
		answer, err := client.Get("https://" + n.Bus() + "/health/ready")
		if err != nil {
			return false, err.Error()
		}
		defer answer.Body.Close()
		return answer.StatusCode == status, answer.Status
	})
}

// reportsProblem waits until `yr health` names a problem, and checks that `yr doctor` and the probe agree.
func reportsProblem(t *testing.T, n *harness.Node, pattern string) {
	t.Helper()
	readiness(t, n, http.StatusServiceUnavailable)
	harness.Eventually(t, pattern, func() (bool, string) {
		out := n.MustYr("health")
		return regexp.MustCompile("Problem: .*" + pattern).MatchString(out), out
	})
	r := n.Yr("doctor")
	require.Equal(t, 1, r.Code, r)
	require.Regexp(t, "problem +cluster .*"+pattern, r.Out)
}

func TestStopsAndRestarts(t *testing.T) {
	t.Parallel()
	c := harness.StartComputer(t, 1, 1)
	master, agent := c.Nodes[0], c.Nodes[1]
	readiness(t, master, http.StatusOK)
	readiness(t, agent, http.StatusOK)

	t.Log("a rolling restart loses no key")
	restartsLoseNoKey(t, c)

	t.Log("--no-handover skips the handover")
	require.NoError(t, keysOf(t, agent).Set(t.Context(), "left", largeValue(0)))
	require.Regexp(t, `\d+ large values were discarded without a handover`, agent.Yr("stop", "--no-handover").Err)
	log, err := os.ReadFile(agent.Session.Dir.DaemonLog())
	require.NoError(t, err)
	require.NotContains(t, string(log), "handover of keys")
	c.Again(agent)

	t.Log("a node that was killed during its handover does not stay drained")
	require.NoError(t, os.WriteFile(filepath.Join(agent.Session.DataDir, "handover"), nil, 0o600))
	master.MustYr("drain", string(agent.Session.Node))
	agent.PowerOff()
	c.Again(agent)
	c.State(agent, "ready")

	t.Log("a node without a master says so, and its stop says what it could not hand over")
	require.NoError(t, keysOf(t, agent).Set(t.Context(), "last", largeValue(0)))
	master.PowerOff()
	reportsProblem(t, agent, "cut off")
	require.Regexp(t, "large values were not handed over .* no leader answers", agent.Yr("stop").Err)
}
