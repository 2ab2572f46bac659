package config

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func servicesFile(t testing.TB, text string) string {
	path := filepath.Join(t.TempDir(), "services.yaml")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func TestServicesFile(t *testing.T) {
	functions, ignored, err := ReadServices(servicesFile(t, `
- service: shop
  kind: yrlib
  functions:
    cart: {runtime: Python3.11, cpu: 1000, memory: 500, storageType: local, codePath: /code, layers: [/more], environment: {A: "1"}, timeout: 3}
- service: web
  kind: faas
  functions:
    page: {runtime: python3.9, handler: app.handler}
`))
	require.NoError(t, err)
	require.Equal(t, []string{"shop.cart.timeout (line 5)"}, ignored)
	require.Equal(t, []yr.Function{
		{
			URN: "sn:cn:yrk:default:function:0-shop-cart:$latest", Kind: "yrlib", Runtime: "python3.11", CPU: 1000, Memory: 500,
			CodePath: "/code", Layers: []string{"/more"}, Environment: map[string]string{"A": "1"},
		},
		{URN: "sn:cn:yrk:default:function:0@web@page:latest", Kind: "faas", Runtime: "python3.9", Handler: "app.handler"},
	}, functions)
	require.Equal(t, []string{"/more", "/code"}, functions[0].CodePaths())
}

func TestServicesFilesThatAreWrongSayWhere(t *testing.T) {
	rows := []struct{ name, text, want string }{
		{"no list", "service: x", "cannot unmarshal"},
		{"service", "- service: Shop", `service "Shop"`},
		{"kind", "- {service: shop, kind: other}", `kind "other"`},
		{"function", "- {service: shop, functions: {Cart: {runtime: cpp11}}}", "function Cart of service shop: its name"},
		{"runtime", "- {service: shop, functions: {cart: {runtime: python2}}}", `runtime is "python2"`},
		{"cpu", "- {service: shop, functions: {cart: {runtime: cpp11, cpu: 5000}}}", "cpu is 5000"},
		{"code path", "- {service: shop, functions: {cart: {runtime: cpp11, codePath: code}}}", `codePath is "code"`},
		{"storage", "- {service: shop, functions: {cart: {runtime: cpp11, storageType: s3}}}", `storageType is "s3"`},
		{"layer", "- {service: shop, functions: {cart: {runtime: cpp11, layers: ['base:1']}}}", `layer "base:1"`},
		{"variable", "- {service: shop, functions: {cart: {runtime: cpp11, environment: {'1A': x}}}}", `"1A" is no name of a variable`},
	}
	for _, row := range rows {
		t.Run(row.name, func(t *testing.T) {
			path := servicesFile(t, row.text)
			_, _, err := ReadServices(path)
			require.ErrorContains(t, err, row.want)
			require.ErrorContains(t, err, path)
		})
	}
	_, _, err := ReadServices("/nowhere/services.yaml")
	require.ErrorContains(t, err, "/nowhere/services.yaml")
}

func FuzzServices(f *testing.F) {
	f.Add("- {service: shop, functions: {cart: {runtime: cpp11, cpu: 5000}}}")
	f.Fuzz(func(t *testing.T, text string) {
		functions, _, err := ReadServices(servicesFile(t, text))
		for _, one := range functions {
			if _, bad := yr.ParseURN(one.URN); bad != nil || err != nil {
				t.Fatalf("%v, %v", bad, err)
			}
		}
	})
}

func TestAServiceWithAnImpossibleValueHasTheDefault(t *testing.T) {
	functions, ignored, err := ReadServices(servicesFile(t,
		`[{service: web, kind: faas, functions: {page: {runtime: python3, timeout: "30", maxInstance: 5000, initializer: app.init, public: true}}}]`))
	require.NoError(t, err)
	require.Equal(t, yr.Service{Timeout: 30, Initializer: "app.init", Public: true}, functions[0].Service)
	require.Equal(t, []string{`web.page.maxInstance: "5000" (possible: 1 to 1000) (line 1)`}, ignored)
}

func TestEveryDocumentOfAServicesFileCounts(t *testing.T) {
	const one = "- {service: shop, functions: {cart: {runtime: cpp11}}}\n"
	functions, _, err := ReadServices(servicesFile(t, "---\n"+one+"---\n# none\n---\n- {service: web, functions: {page: {runtime: cpp11}}}\n"))
	require.NoError(t, err)
	require.Len(t, functions, 2)
	_, _, err = ReadServices(servicesFile(t, one+"---\nnonsense\n"))
	require.ErrorContains(t, err, "line 3")
}

func TestAFunctionThatIsDefinedTwiceIsReported(t *testing.T) {
	functions, ignored, err := ReadServices(servicesFile(t,
		"- {service: shop, functions: {cart: {runtime: cpp11, cpu: 1}}}\n- {service: shop, functions: {cart: {runtime: cpp11, cpu: 2}}}\n"))
	require.NoError(t, err)
	require.Len(t, functions, 1)
	require.EqualValues(t, 2, functions[0].CPU)
	require.Equal(t, []string{"shop.cart twice; the later definition (line 2) replaces the earlier one"}, ignored)
}
