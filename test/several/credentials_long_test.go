//go:build long

package several

import (
	"crypto/tls"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/certs"
	"yr/pkg/tokens"
	"yr/test/harness"
	"yr/test/harness/tally"
)

const steadyDriver = `
yr.init(yr.Config(server_address=sys.argv[1], auth_token=sys.argv[2], in_cluster=False))
double = yr.invoke(lambda data: data * 2)
for turn in "before", "after":
    assert yr.get(double.invoke(b"x" * 1_000_000)) == b"x" * 2_000_000
    say(turn)
    input()
`

// etcdAccepts reports whether a master's etcd serves a peer with a certificate from a token.
func etcdAccepts(t *testing.T, n *harness.Node, token string) bool {
	id, err := certs.FromToken(token, []string{"yr-master"})
	require.NoError(t, err)
	pair, err := id.TLS()
	require.NoError(t, err)
	client := n.Frontend().Client
	//nolint:gosec // the test is about the client's certificate
	client.Transport.(*http.Transport).TLSClientConfig = &tls.Config{Certificates: []tls.Certificate{pair}, InsecureSkipVerify: true}
	response, err := client.Get("https://" + n.Host.Address + ":32380/members") //nolint:noctx // the client has a timeout
	if err == nil {
		_ = response.Body.Close()
	}
	return err == nil
}

func TestLongARotationUnderLoadLosesNothing(t *testing.T) {
	t.Parallel()
	for scheme, option := range map[string]string{"https": "--tls", "http": "--tls=false"} {
		t.Run(scheme, func(t *testing.T) {
			c := harness.StartComputer(t, 3, 1, option)
			a, worker := c.Nodes[0], c.Nodes[3]
			var drivers []*harness.Program
			for _, token := range []string{harness.Token, a.Issue("shop", tokens.Developer, 0).Text} {
				p := worker.Python(steadyDriver, scheme+"://"+a.Bus(), token)
				p.Says("before")
				drivers = append(drivers, p)
			}
			l := startLoad(t, a, worker.Name, "call", "create", "instance", "name", "object")
			for _, asked := range []*harness.Node{worker, a} {
				old := a.StoredToken()
				asked.MustYr("credentials", "rotate")
				haveReplaced(t, old, c.Nodes...)
				for _, master := range c.Nodes[:3] {
					require.True(t, etcdAccepts(t, master, a.StoredToken()))
					require.False(t, etcdAccepts(t, master, old))
				}
				l.goesOn()
			}
			counted := l.tally(nil)
			require.Equal(t, counted.Attempted, counted.Outcomes[tally.Acknowledged], counted.Failures())
			for _, p := range drivers {
				p.Tell("")
				p.Says("after")
				p.Tell("")
				p.MustEnd()
			}
			for _, n := range c.Nodes {
				require.NotContains(t, n.Logs(), "the leader does not hear of this node")
			}
		})
	}
}

func TestLongARotationOutlivesItsLeader(t *testing.T) {
	t.Parallel()
	c := harness.StartComputer(t, 3, 1)
	worker := c.Nodes[3]
	for _, step := range []string{"accept", "retire"} { // these two restart etcd, and so take a while
		leader, old := c.Leader(), worker.StoredToken()
		rotation := worker.Command(worker.Binary, "--log-dir-prefix", worker.Prefix, "credentials", "rotate")
		harness.Eventually(t, "the step "+step, func() (bool, string) {
			shown := worker.Yr("credentials").Out
			return strings.Contains(shown, step) || statusWith(worker, old) == http.StatusUnauthorized, shown
		})
		leader.PowerOff()
		rotation.MustEnd()

		// The returning master is needed for a majority, so it cannot learn the token from the records.
		other := c.Others(leader, worker)[0]
		other.PowerOff()
		c.Again(leader)
		c.Again(other)
		c.Whole()
		haveReplaced(t, old, c.Nodes...)
	}

	gone := c.Others(c.Leader(), worker)[0]
	gone.PowerOff()
	interrupted := worker.Command(worker.Binary, "--log-dir-prefix", worker.Prefix, "masters", "remove", gone.Name)
	harness.Eventually(t, "the loss of its vote", func() (bool, string) {
		listed := worker.Yr("masters", "list")
		return listed.Code == 0 && !strings.Contains(listed.Out, gone.Host.Address+":"), listed.String()
	})
	interrupted.Kill() // it waits until the leader has missed the heartbeats
	if again := worker.Yr("masters", "remove", gone.Name); again.Code != 0 {
		require.Contains(t, again.Err, "is no master") // the first command has finished after all
	}
	harness.Eventually(t, "the revocation", func() (bool, string) {
		log := worker.Yr("audit").Out
		return strings.Contains(log, "REMOVE node "+gone.Name), log
	})
	worker.MustYr("credentials", "rotate")
	require.NotZero(t, gone.Yr("start", "--join", c.Leader().Scheduler()).Code)
	require.NotEqual(t, worker.StoredToken(), gone.StoredToken())
}

func TestLongARotationIncludesANodeOfTheLastRelease(t *testing.T) {
	t.Parallel()
	released := os.Getenv("YR_TEST_RELEASED")
	if released == "" {
		t.Skip("the steps upgrade and faults build the last release and run it")
	}
	c := harness.NewComputer(t, 2)
	c.SetEdition("")
	a, b := c.Nodes[0], c.Nodes[1]
	b.Binary = released
	a.StartMaster()
	b.Join()
	c.Whole()
	shop := b.Issue("shop", tokens.Viewer, 0)
	require.Equal(t, http.StatusOK, statusWith(b, a.Issue("bank", tokens.Viewer, 0).Text))
	a.MustYr("credentials", "rotate")
	haveReplaced(t, harness.Token, a, b)
	require.Equal(t, http.StatusOK, statusWith(b, shop.Text))
}
