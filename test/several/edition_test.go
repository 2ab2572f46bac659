package several

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/edition"
	"yr/test/harness"
)

// statusWithoutToken lists the jobs as a local user. The node's Edition must be empty, or the harness adds the token.
func statusWithoutToken(n *harness.Node) int { return n.Frontend().Ask("GET /api/jobs", nil).Status }

// haveNewDefaults checks that nothing is pending, and that the nodes use TLS and ask local users for the token.
func haveNewDefaults(t *testing.T, nodes ...*harness.Node) {
	t.Helper()
	for _, n := range nodes {
		require.True(t, n.Session.TLS, n.Name)
		require.Equal(t, http.StatusUnauthorized, statusWithoutToken(n), n.Name)
		require.Regexp(t, `\nThe cluster has edition 0\.6\.\n$`, n.MustYr("edition"), "nothing is pending")
	}
}

func TestAClusterKeepsTheEditionOfItsFirstStart(t *testing.T) {
	t.Parallel()
	c := harness.NewComputer(t, 3)
	c.SetEdition("")
	a, b, successor := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	require.Contains(t, a.Yr("start", "--master", "--edition", "0.7").Err, "0.4, 0.5, 0.6")
	require.Contains(t, a.Yr("start", "--master", "--edition", "0.6", "--token", "short").Err, "--tls=false")
	early := b.Command(b.Binary, "--log-dir-prefix", b.Prefix, "start", "--join", a.Scheduler(), "--token", b.Token)
	early.Says("a master") // it waits without TLS
	a.StartMaster("--edition", "0.6")
	early.MustEnd()
	b.Attach()
	haveNewDefaults(t, a, b)
	require.Contains(t, b.Yr("edition", "set", "0.4").Err, "cannot be lowered")

	backup := filepath.Join(t.TempDir(), "backup")
	a.MustYr("backup", backup)
	b.Stop()
	a.Stop()
	a.StartMaster()
	haveNewDefaults(t, a)
	a.Stop()

	successor.MustYr("restore", backup)
	successor.StartMaster()
	haveNewDefaults(t, successor)
}

func TestSettingsWinOverTheClustersEdition(t *testing.T) {
	t.Parallel()
	c := harness.NewComputer(t, 1)
	c.SetEdition("")
	a := c.Nodes[0]
	a.StartMaster("--edition", "0.5", "--tls=false", "-s", "values.frontend.enable_function_token_auth=false")
	require.False(t, a.Session.TLS)
	require.Equal(t, http.StatusOK, statusWithoutToken(a))
	shown := a.MustYr("edition")
	require.Regexp(t, `\nThe cluster has edition 0\.5\.\n.*set 0\.6. would change these defaults.*\n\ntenant-disk`, shown)
	require.Equal(t, 3, strings.Count(shown, "It affects none of the nodes"), "0.6 concerns only tenants and five masters")
	require.NotContains(t, shown, "(overridden by )")
}

func TestAClusterHasOldDefaultsUntilItIsRaised(t *testing.T) {
	t.Parallel()
	c := harness.NewComputer(t, 3)
	c.SetEdition("")
	a, b, late := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	a.StartMaster()
	a.Stop()
	require.Contains(t, a.Yr("start", "--master", "--edition", "0.6").Err, "keeps its edition 0.4")
	a.Attach()
	b.Join()
	require.False(t, a.Session.TLS)
	require.Equal(t, http.StatusOK, statusWithoutToken(b))

	planned := b.MustYr("edition", "set", "0.6", "--dry-run")
	require.Contains(t, planned, "It would be pending on a, b: stop all nodes")
	require.Contains(t, planned, "at once on b, where the old default is in use")
	require.Equal(t, http.StatusOK, statusWithoutToken(b), "a dry run changes nothing")
	log, err := os.ReadFile(b.Session.Dir.DaemonLog())
	require.NoError(t, err)
	for _, rule := range []edition.Rule{edition.TLS, edition.LocalToken} {
		require.Equal(t, 1, strings.Count(string(log), rule.Notice()), rule)
	}
	require.Contains(t, b.Yr("doctor").Out, "edition 0.4, and this node has used the old defaults of tls, local-token")

	require.Contains(t, a.MustYr("edition", "set", "0.6"), "tls is pending on a, b")
	require.Equal(t, http.StatusUnauthorized, statusWithoutToken(b))
	require.Contains(t, b.Yr("doctor").Out, "the rule tls is pending")

	// Neither a restart nor a new node splits the cluster.
	a.MustYr("stop", "--no-handover")
	a.StartMaster("--edition", "0.6")
	late.Join("--edition", "0.6")
	c.Whole()
	require.Contains(t, late.MustYr("edition"), "tls is pending on a, b, c")

	for _, n := range []*harness.Node{late, b, a} {
		n.MustYr("stop", "--no-handover")
	}
	a.StartMaster("--tls")
	c.Again(b, late)
	haveNewDefaults(t, a, b, late)
}
