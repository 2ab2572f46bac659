//go:build long

package several

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
)

const (
	longToken = "0123456789abcdef0123456789abcdef"
	tlsToken  = "yrtls1." + longToken
)

// asUser runs a shell line on a machine without a node, with a login of its own.
func asUser(n *harness.Node, line string) harness.Result {
	return n.Command("env", "-u", "YR_MASTER_INFO_PATH", "XDG_CONFIG_HOME="+n.Prefix, "sh", "-ec", line).Wait()
}

func TestLongTheTokenBringsTLSToNodesMastersAndUsers(t *testing.T) {
	t.Parallel()
	c := harness.NewComputer(t, 5)
	a, worker, laptop := c.Nodes[0], c.Nodes[3], c.Nodes[4]
	a.Token = ""
	a.StartMaster()
	token, err := os.ReadFile(data(a, "token"))
	require.NoError(t, err)
	require.Regexp(t, `^yrtls1\.[0-9a-f]{32}$`, string(token))

	worker.Token = tlsToken
	require.Contains(t, worker.TryJoin().Err, "the same token")
	for _, n := range c.Nodes[1:3] {
		n.Token = string(token)
		n.Join("--master")
	}
	worker.MustYr("start", "--master-address", "https://"+a.Scheduler(), "--token", string(token), "--node-id", worker.Name)
	worker.Attach()
	c.Whole()
	require.Contains(t, worker.Yr("doctor").Out, "ports use TLS")
	for _, n := range c.Alive() {
		for _, port := range []string{":22773", ":8888"} {
			at := "://" + n.Host.Address + port + "/health"
			require.Zero(t, asUser(laptop, "curl -f --cacert "+data(a, "tls", "ca.crt")+" https"+at).Code, at)
			require.Contains(t, asUser(laptop, "curl http"+at).Out, "speaks TLS")
		}
	}

	program := harness.Python(t) + ` -c 'import yr; yr.init(); print("got", yr.get(yr.invoke(lambda: 7).invoke()))'`
	tenants := strings.TrimSpace(a.MustYr("token", "create", "--tenant", "shop", "--role", "developer"))
	for _, token := range []string{string(token), tenants} {
		r := asUser(laptop, "yr login "+worker.Host.Address+" --token "+token+"; yr nodes; "+program)
		require.Regexp(t, `(?s)Logged in to https://.*ready.*got 7`, r.Out, r.Err)
		require.NotContains(t, r.Err, "unencrypted")
	}
	require.Contains(t, asUser(laptop, "yr login "+a.Host.Address+" --token "+tlsToken).Err, "token is this cluster's")

	lost := c.Nodes[2]
	require.NotContains(t, a.MustYr("health"), "is down")
	lost.Stop()
	awaitHealth(t, a, `master c at \S+ is down`)
	c.Again(lost)
	c.Whole()
	lost.PowerOff()
	awaitHealth(t, a, `master c at \S+ is unreachable`)
	c.GiveUp(lost)
	awaitHealth(t, a, `master c at \S+ is down`)
	require.Regexp(t, `master c at \S+ is down`, a.Yr("doctor").Out)
}

func TestLongAClusterWarnsUntilItTurnsTLSOn(t *testing.T) {
	t.Parallel()
	c := harness.NewComputer(t, 2)
	c.SetEdition("")
	a, b := c.Nodes[0], c.Nodes[1]
	require.Contains(t, a.Yr("start", "--master", "--tls", "--token", "short").Err, "needs 32 random")
	a.Token, b.Token = longToken, longToken
	a.StartMaster()
	a.MustYr("ds", "set", "stock", "seven", "--mode", "WRITE_THROUGH_L2_CACHE")
	require.Contains(t, a.Yr("doctor").Out, "TLS is off")
	nodes := "yr nodes --address " + a.Host.Address + " --token "
	require.Contains(t, asUser(b, nodes+longToken).Err, "the token goes to "+a.Bus()+" unencrypted")
	require.Empty(t, asUser(b, "YR_TRUSTED_NETWORK=1 "+nodes+longToken).Err)
	require.Empty(t, asUser(a, nodes+longToken).Err, "the token stays on the machine")
	require.Contains(t, asUser(b, nodes+tlsToken).Err, "does not speak TLS")

	a.Stop()
	require.Contains(t, a.MustYr("start", "--master", "--tls"), "--token-file FILE --tls\n")
	a.Attach()
	require.Empty(t, asUser(b, nodes+longToken).Err)
	require.Contains(t, b.TryJoin().Err, "--tls")
	b.Join("--tls")
	require.Contains(t, b.MustYr("ds", "get", "stock"), "seven")

	b.Stop()
	a.Stop()
	require.Contains(t, a.Yr("start", "--master").Err, "ran with --tls before")
	a.Attach()
}

func TestLongOnlyTheDaemonMayOpenLowPorts(t *testing.T) {
	t.Parallel()
	m := harness.NewMachine(t)
	const start = `yr start --master --acme-email ada@shop.test -s 'values.acme.directory="https://127.0.0.1:14000/dir"'`
	require.Contains(t, m.Begin(harness.Ada, start).Wait().Err, "may not open port 443 (values.frontend.public_port)")

	const likeTheUnit = "YR_LOW_PORTS=daemon HOME=/home/4001 setpriv --reuid 4001 --regid 4001 --clear-groups " +
		"--inh-caps +net_bind_service --ambient-caps +net_bind_service "
	require.Contains(t, m.Must(harness.Admin, likeTheUnit+start), "https://127.0.0.1:443")
	require.Contains(t, m.Must(harness.Ada, "curl -si http://127.0.0.1/a?b"), "Location: https://127.0.0.1/a?b")
	require.Regexp(t, `CapEff:\s+0{16}`, m.Must(harness.Ada, "yr job submit -- grep CapEff /proc/self/status"))
	m.Must(harness.Ada, "yr stop")
}
