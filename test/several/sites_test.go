package several

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
)

const echoingSite = `
def site(environ, start_response):
    print("visited")
    open("scribble", "w").close()
    start_response("200 OK", [])
    return [(environ["SCRIPT_NAME"] + "|" + environ["PATH_INFO"] + "|" + environ["HTTP_HOST"]).encode()]
`

func TestASiteIsReachedAndWatchedFromAnotherNode(t *testing.T) {
	t.Parallel()
	computer := harness.StartComputer(t, 1, 1, "-s", "values.frontend.public_port=8080")
	a, b := computer.Nodes[0], computer.Nodes[1]
	deploy := []string{"deploy", harness.Folder(t, map[string]string{"shop.py": echoingSite}) + "/shop.py:site", "--public", "--host", "shop.example", "--resource", "b=1"}
	b.MustYr(deploy...)
	for _, n := range []*harness.Node{b, a} { // b has the queue and the instance
		public := n.Frontend()
		public.Address = n.Host.Address + ":8080"
		require.Equal(t, "|/cart|shop.example", public.Ask("GET /cart", nil, "Host: shop.example", "Connection: X-Yr-Site").OK())
	}
	require.Regexp(t, `^(\S+ \| visited\n){2}$`, a.MustYr("logs", "shop"))
	require.Regexp(t, `^(\S+ version=latest \S+ \| visited\n){2}$`, a.MustYr("logs", "shop", "--since", "1h"))
	harness.Eventually(t, "the access log has both visitors", func() (bool, string) {
		text, _ := os.ReadFile(filepath.Join(b.Session.Dir.Logs(), "b-access.log"))
		has := func(n *harness.Node) bool {
			return strings.Contains(string(text), `"method":"GET","path":"/cart","client":"`+n.Host.Address+`"`)
		}
		return has(a) && has(b), string(text)
	})
	require.Regexp(t, `on node b: \S+/scribble`, a.Yr(deploy...).Err)

	require.Contains(t, b.MustYr(deploy[0], deploy[1], "--public"), "https://"+b.Host.Address+":18000/")
	fromB := b.Frontend()
	fromB.Address = a.Host.Address + ":18000"
	harness.Eventually(t, "without a host, the application has the same port on every node", func() (bool, string) {
		got := fromB.Ask("GET /cart", nil).Body
		return got == "|/cart|"+fromB.Address, got
	})
}
