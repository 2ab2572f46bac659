package test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
)

func TestVariablesGiveAnApplicationItsPrefixAndHeadersWithUnderscores(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, "-s", "values.frontend.public_port=0", "-s", `values.frontend.app_ports="19300-19399"`)
	public, yr := gatewayAt(c, endpointsOf(t, c).PublicURL, nil), commandLine(t, c.Yr)
	code := harness.Folder(t, map[string]string{"shop.py": `
def app(environ, start_response):
    start_response("200 OK", [])
    return ["|".join(environ.get(name, "") for name in ("SCRIPT_NAME", "HTTP_API_KEY", "HTTP_X_USER")).encode()]
`})
	for _, row := range []struct{ options, want string }{
		{"", "||"},
		{" -e YR_UNDERSCORE_HEADERS=other_key,API_key", "|k|"},
		{" -e YR_UNDERSCORE_HEADERS=* -e YR_SHOW_PREFIX=1", "/apps/shop|k|ada"},
	} {
		own := gatewayAt(c, yr("deploy "+code+"/shop.py:app --public"+row.options, 0, `http://\S+:193\d\d`), nil)
		require.Equal(t, row.want, public.Ask("GET /apps/shop/", nil, "api_key: k", "X_User: ada").OK(), row.options)
		require.Equal(t, "||", own.Ask("GET /", nil).OK())
	}
}

func TestSettingsKeepApplicationsBelowApps(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, "-s", "values.frontend.public_port=0", "-s", `values.frontend.app_ports=""`)
	public, yr := gatewayAt(c, endpointsOf(t, c).PublicURL, nil), commandLine(t, c.Yr)
	deploy := "deploy " + harness.Folder(t, map[string]string{"shop.py": `
def app(environ, start_response):
    start_response("200 OK", [])
    return [b"prefix=" + environ["SCRIPT_NAME"].encode()]
`}) + "/shop.py:app --public"
	yr(deploy, 0, `http://\S+/apps/default/shop/\n`)

	deploy += " --host shop.example"
	yr(deploy, 0, "shop.example")
	require.Equal(t, 401, public.Ask("GET /apps/shop/", nil).Status)
	yr(deploy+" -e YR_PUBLIC_BELOW_APPS=1 -e YR_SHOW_PREFIX=1", 0, "shop.example")
	require.Equal(t, "prefix=/apps/shop", public.Ask("GET /apps/shop/", nil).OK())
	require.Equal(t, "prefix=", public.Ask("GET /", nil, "Host: shop.example").OK())
}
