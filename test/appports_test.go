package test

import (
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
)

// guardedApp checks the whole path and routes by the path without root_path, as Starlette's middleware and router do.
const guardedApp = `
async def app(scope, receive, send):
    if scope["type"] != "http":
        return
    status = 403 if scope["path"].startswith("/admin") else 200
    await send({"type": "http.response.start", "status": status, "headers": [(b"location", b"/next?a=1")]})
    await send({"type": "http.response.body", "body": f"{scope['root_path']}|{scope['path']}".encode()})

def handler(event, context):
    return 1
`

func TestAWebApplicationIsAtTheRootOfItsOwnPort(t *testing.T) {
	t.Parallel()
	// The range is this test's alone, so that no other cluster takes the port during the restart.
	settings := []string{"-s", "values.frontend.public_port=0", "-s", `values.frontend.app_ports="19100-19199"`}
	c := harness.StartWithoutEdition(t, settings...) // so that it trusts local users beside a public port
	frontend, public := c.Frontend(), gatewayAt(c, endpointsOf(t, c).PublicURL, nil)
	yr := commandLine(t, c.Yr)
	deploy := "deploy " + harness.Folder(t, map[string]string{"shop.py": guardedApp}) + "/shop.py:"
	const fromElsewhere = "Via: 1.1 proxy"

	url := yr(deploy+"app --affinity cookie", 0, `http://\S+:191\d\d`)
	own := gatewayAt(c, url, nil)
	_, port, _ := net.SplitHostPort(own.Address)
	for _, path := range []string{"/", "/yr/v1/config", "/apps/shop/admin", "/invocations/default/a/b/"} {
		require.Equal(t, "|"+path, own.Ask("GET "+path, nil, frontend.Token()).OK())
	}
	require.Regexp(t, "^yr-affinity-"+port+`=\w+; Path=/;`, own.Ask("GET /", nil).Header.Get("Set-Cookie"))
	own.Ask("GET /", nil, "Host: shop.localhost:"+port).OK()
	own.Ask("GET /", nil, fromElsewhere).Fails(401, 200401, "token")
	require.Equal(t, url+"/", frontend.Ask("GET /yr/v1/services", nil, frontend.Token()).Field("items", 0, "url"))

	// Below /apps/, only callers who may deploy make a private application see the prefix.
	require.Equal(t, "/apps/shop|/apps/shop/cart", frontend.Ask("GET /apps/shop/cart", nil).OK())
	issued := frontend.Ask("POST /yr/v1/tokens", harness.JSON{"tenant": "default", "role": "user"}, frontend.Token())
	user := "X-Auth: " + issued.Field("token")
	own.Ask("GET /", nil, user, fromElsewhere).OK()
	require.Equal(t, "|/admin", frontend.Ask("GET /apps/shop/admin", nil, user).Body)

	_, commandPort, _ := net.SplitHostPort(c.Address())
	_, frontendPort, _ := net.SplitHostPort(frontend.Address)
	remotely := " --address localhost:" + commandPort + " --token " + strings.Fields(frontend.Token())[2]
	yr(deploy+"handler --name price"+remotely, 0, "http://localhost:"+frontendPort+"/invocations/default/default/price/\n")
	yr(deploy+"app --public"+remotely, 0, "http://localhost:"+port+"/\n")
	require.Equal(t, "/next?a=1", own.Ask("GET /", nil, fromElsewhere).Header.Get("Location"))
	own.Ask("GET /", nil, "X-Instance-Cpu: 600").Fails(401, 200401, "X-Instance-Cpu")
	for _, prefix := range []string{"/apps/shop", "/apps/default/shop", "/apps/default@default/shop:latest"} {
		require.Equal(t, http.StatusForbidden, public.Ask("GET "+prefix+"/admin", nil).Status)
		home := public.Ask("GET "+prefix, nil)
		require.Equal(t, []string{"|/", prefix + "/next?a=1"}, []string{home.OK(), home.Header.Get("Location")})
	}

	yr("rollback shop", 0, "is back")
	c.Stop()
	c.MustStart(settings...)
	harness.Eventually(t, "the same URL after a restart", func() (bool, string) {
		got := own.Ask("GET /cart", nil)
		return got.Body == "|/cart", got.Body
	})
	yr("undeploy shop", 0, "deleted")
	harness.Eventually(t, "the port closes", func() (bool, string) {
		got := own.Ask("GET /", nil)
		return got.Status == 0, got.Body
	})
}
