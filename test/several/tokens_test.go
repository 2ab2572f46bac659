package several

import (
	"bufio"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/tokens"
	"yr/pkg/yr"
	"yr/test/harness"
)

const withinQuota = `
yr.init(yr.Config(tenant_id="shop"))

@yr.instance
class Thing:
    def up(self):
        print("it runs", flush=True)

    def hold(self):
        time.sleep(600)

def make(node, name):
    thing = Thing.options(yr.InvokeOptions(name=name, custom_resources={node: 0.1})).invoke()
    yr.get(thing.up.invoke())
    return thing

first, second = make("b", "first"), make("a", "second")
call = first.hold.invoke()
say("made")
input()
for node in "ab":
    with fails(Exception, "max_instances=2, uses 2"):
        make(node, "third-" + node)
held = second.hold.invoke()
say("refused")
with fails(Exception, "evicted: tenant shop has the quota max_instances=1 and used 2"):
    yr.get(held)
say("evicted")
input()
`

// TestTokensAndQuotasHoldOnEveryNode gives only the master a quota file, and asks the other node.
func TestTokensAndQuotasHoldOnEveryNode(t *testing.T) {
	t.Parallel()
	dir := harness.Folder(t, map[string]string{"2.json": `{"quotas": {"shop": {"max_instances": 2}}}`, "1.json": `{"quotas": {"shop": {"max_instances": 1}}}`})
	c := harness.NewComputer(t, 3)
	a, b, late := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	c.StartMasters(1, "--quota_config_file", dir+"/2.json")
	b.Join()
	c.Whole()
	p := driver(a, withinQuota)
	p.Says("made")

	viewer, outsider := a.Issue("shop", tokens.Viewer, 0), a.Issue("bank", tokens.Developer, 0)
	there := b.Frontend()
	first := there.Ask("GET /yr/v1/why/first", nil, harness.As(viewer)).Field("id")
	second := there.Ask("GET /yr/v1/why/second", nil, harness.As(viewer)).Field("id")
	require.Equal(t, "1", there.Ask("GET /yr/v1/calls", nil, harness.As(viewer)).Field("total"))
	require.Equal(t, "0", there.Ask("GET /yr/v1/calls", nil, harness.As(outsider)).Field("total"))
	for _, id := range []string{first, second} {
		there.Ask("POST /frontend/v1/instance/kill", harness.JSON{"instanceID": id}, harness.As(outsider)).Fails(http.StatusForbidden, int(yr.Unauthorized), "not its own")
	}
	require.Equal(t, 2, strings.Count(a.MustYr("audit", "--tenant", "bank"), "/instance/kill"))

	task := harness.JSON{"function": harness.JSON{"project": "p", "name": "f", "policy": harness.JSON{"concurrency": 1}}, "code": "eA=="}
	there.Ask("POST /yr/v1/tasks/functions", task, harness.As(outsider)).OK()
	there.Ask("GET /yr/v1/tasks/functions?project=p&name=f", nil, harness.As(viewer)).Fails(http.StatusForbidden, int(yr.Unauthorized), "not its own")

	log, err := there.Open(t.Context(), "GET /yr/v1/logs/second?follow=1", nil, harness.As(viewer))
	require.NoError(t, err)
	lines := bufio.NewReader(log.Body)
	line, _ := lines.ReadString('\n')
	require.Equal(t, "it runs\n", line)
	a.MustYr("token", "revoke", viewer.ID)
	_, err = io.ReadAll(lines)
	require.ErrorIs(t, err, io.ErrUnexpectedEOF)

	p.Tell("")
	p.Says("refused")
	late.Join("--quota_config_file", dir+"/1.json") // the strictest limit counts
	p.Says("evicted")
	require.Contains(t, a.MustYr("list", "instances"), first)
	for _, n := range c.Nodes {
		n.Frontend().Ask("GET /yr/v1/whoami", nil, harness.As(viewer)).Fails(http.StatusUnauthorized, int(yr.Unauthorized), "was revoked")
		n.Frontend().Ask("GET /yr/v1/whoami", nil, harness.As(outsider)).OK()
	}
	p.Tell("")
	p.MustEnd()
}
