package several

import (
	"net/http"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/tokens"
	"yr/test/harness"
)

func dataFile(n *harness.Node, name string) string { return filepath.Join(n.Prefix, "data", name) }

func statusWith(n *harness.Node, token string) int {
	return n.Frontend().Ask("GET /yr/v1/whoami", nil, "Authorization: Bearer "+token).Status
}

// haveReplaced checks that all nodes have one new token, and refuse the old one.
func haveReplaced(t *testing.T, old string, nodes ...*harness.Node) {
	t.Helper()
	token := nodes[0].StoredToken()
	for _, n := range nodes {
		require.Equal(t, token, n.StoredToken(), n.Name)
		require.Equal(t, http.StatusOK, statusWith(n, token), n.Name)
		require.Equal(t, http.StatusUnauthorized, statusWith(n, old), n.Name)
	}
}

func TestARemovedNodeIsLockedOut(t *testing.T) {
	t.Parallel()
	c := harness.StartComputer(t, 1, 2)
	a, left, stolen := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	left.MustYr("leave", "--may-return")
	left.Join()
	require.Contains(t, left.MustYr("leave"), "yr credentials rotate")
	require.NoFileExists(t, dataFile(left, "token"))
	require.NoFileExists(t, dataFile(left, "secrets.key"))
	require.Contains(t, left.TryJoin().Err, "was removed from the cluster")

	require.Contains(t, stolen.Yr("credentials", "revoke", "a").Err, "yr masters remove a")
	require.Contains(t, a.Yr("credentials", "revoke", "nobody").Err, "no valid credential")
	a.MustYr("credentials", "revoke", stolen.Name) // it still runs
	c.WholeFor(a)
	a.MustYr("credentials", "rotate")
	stolen.MustYr("stop", "--force")
	require.Contains(t, stolen.TryJoin().Err, "same token")
	require.Equal(t, harness.Token, stolen.StoredToken())
	stolen.Token = a.StoredToken()
	require.Contains(t, stolen.TryJoin().Err, "was removed from the cluster")

	left.MustYr("reset-node")
	require.Contains(t, left.TryJoin("--tls").Err, "same token")
	left.Token = a.StoredToken()
	left.Join()
	require.Regexp(t, `(?s)JOIN node b.*ROTATE credentials.*REMOVE node c.*REMOVE node b.*JOIN node a`, a.MustYr("audit"))
}

func TestWithoutAnEditionARemovedNodeJoinsAgain(t *testing.T) {
	t.Parallel()
	c := harness.NewComputer(t, 2)
	c.SetEdition("")
	a, b := c.Nodes[0], c.Nodes[1]
	a.StartMaster()
	b.Join()
	b.MustYr("leave")
	b.Token = "" // it has kept the token
	b.Join()
	c.Whole()

	b.MustYr("leave")
	a.MustYr("credentials", "rotate")
	require.Contains(t, b.TryJoin().Err, "does not accept the token")
}

func TestANodeThatMissedRotationsReturnsWithItsOldToken(t *testing.T) {
	t.Parallel()
	const first = "yrtls1." + harness.Token
	c := harness.NewComputer(t, 3)
	a, b, late := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	a.Token, b.Token = first, first
	a.StartMaster()
	b.Join()
	shop := a.Issue("shop", tokens.Developer, 0)
	b.Stop()
	require.Contains(t, a.Yr("credentials", "rotate").Err, "node b is down")
	second := a.StoredToken()
	a.MustYr("credentials", "rotate")
	a.Stop()
	c.Again(a, b)
	late.Token = a.StoredToken()
	late.Join()
	haveReplaced(t, first, c.Nodes...)
	haveReplaced(t, second, c.Nodes...)
	for _, n := range c.Nodes { // the tenant's token names the first authority
		a.MustYr("job", "list", "--address", n.Bus(), "--token", shop.Text)
	}
	require.Contains(t, late.MustYr("token", "list"), shop.ID)

	a.MustYr("credentials", "rotate", "--revoke-tokens", "--address", b.Bus(), "--token", a.StoredToken())
	require.NotContains(t, a.MustYr("token", "list"), shop.ID)
	harness.Eventually(t, "the revocation", func() (bool, string) {
		return statusWith(late, shop.Text) == http.StatusUnauthorized, "the tenant's token is accepted"
	})
}
