package test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
)

const notebook = `
import asyncio, os, pathlib
loop = asyncio.get_event_loop()

def create(word="plain"):
    def site(environ, start_response):
        path = loop.run_until_complete(asyncio.sleep(0, environ["PATH_INFO"]))  # it is left to code that is not asynchronous
        print("asked for", path, "as", word)
        notes = pathlib.Path(os.environ["YR_APP_DATA"], "notes")
        if path == "/write":
            notes.write_text(word)
            pathlib.Path(__file__).with_name("stray.txt").write_text(word)
        start_response("200 OK", [])
        seen = [word, environ["SCRIPT_NAME"], path, environ.get("HTTP_X_TENANT_ID", "")]
        return [notes.read_bytes() if path == "/read" else "|".join(seen).encode()]
    return site

def handler(event, context):
    return "event"
`

func TestSitesAndTheirReleases(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, "-s", "values.frontend.public_port=0")
	own, public := c.Frontend(), gatewayAt(c, endpointsOf(t, c).PublicURL, nil)
	code := harness.Folder(t, map[string]string{"notes.py": notebook})
	yr, deploy := commandLine(t, c.Yr), "deploy "+code+"/notes.py:"
	says := func(want, request string, headers ...string) {
		t.Helper()
		harness.Eventually(t, want, func() (bool, string) {
			a := public.Ask(request, nil, headers...)
			return a.Body == want, a.Body
		})
	}
	const shop = "Host: Shop.example:80"

	yr(deploy+"create('first') --name shop --public --host shop.example", 0, `http://shop\.example:\d+/\n`)
	says("first||/apps/a b/|acme", "POST /apps/a%20b/", shop, "X-Tenant-Id: acme")
	says("first|/apps/shop|/|acme", "GET /apps/shop/", "X-Tenant-Id: acme", "X-Yr-Site: 1", own.Token())
	require.Equal(t, 401, public.Ask("GET /apps/shop/", nil).Status, "a site is public only at its host")
	require.Equal(t, 404, public.Ask("GET /", nil).Status)
	require.Equal(t, 404, own.Ask("GET /", nil, shop, own.Token()).Status, "hosts are at the public port only")
	yr(deploy+"create --name other --host shop.example", 1, "leads to default/shop;")
	yr(deploy+"create --name other --host http://shop.example", 1, "without scheme")
	yr(deploy+"handler --name other --host *", 1, "only a web application")
	yr("rollback shop", 1, "no earlier release")

	yr(deploy+"create --name shop --tenant acme --host * --runtime python3.99", 0, `python3\.99 was asked for, but the code runs in python3\.\d`)
	require.Equal(t, 401, public.Ask("GET /", nil).Status, "a host makes nothing public")
	says("plain||/a/b/c/|", "POST /a/b/c/", own.Token())
	says("plain|/apps/acme@default/shop|/|", "GET /apps/acme@default/shop/", own.Token())
	says("plain|/apps/shop|/|acme", "GET /apps/shop/", own.Token(), "X-Tenant-Id: acme")
	says("first|/apps/shop|/|", "GET /apps/shop/", own.Token())

	says("first||/write|", "GET /write", shop)
	require.NoError(t, os.WriteFile(filepath.Join(code, "kept.db"), fmt.Appendf(nil, "%-512s", "SQLite format 3\x00"), 0o600))
	second := deploy + "create(word='second') --name shop --public --host shop.example"
	yr(second, 0, `(?s)database lies beside the code: kept\.db.*wrote beside its code on node \S+ \S+/stray\.txt\. `)
	says("second||/|", "GET /", shop)
	says("first", "GET /read", shop)
	yr("logs shop", 0, `(?s)\S{20} \| asked for /write as first\n.*\S{20} \| asked for /read as second\n`)
	yr("logs default --tenant acme", 0, `^(\S{20} \| asked for \S+ as plain\n)+$`)
	yr("logs absent", 1, "absent")

	yr(second, 0, "is deployed") // the same again is no release
	yr("rollback shop", 0, "is back at its release of 2")
	says("first||/|", "GET /", shop)
	yr("rollback shop:v1", 1, "has no releases")
	previous := own.Ask("POST "+functionsAt+"/0@default@shop/rollback", nil).Field("function", "handler")
	require.Equal(t, "notes.create(word='second')", previous)
}
